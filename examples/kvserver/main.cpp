// kvserver: a node of a replicated key-value store, configured by environment variables.
//
//     server       chooses the storage and the transport, and connects all parts; read it first
//     config       reads the environment variables
//     data_folder  refuses a folder with the data of another node
//     join         lets an empty node find and join a running cluster
//     recover      makes a new cluster from the data of one node, or from a backup
//     replacement  replaces the data within their folder, safely against crashes
//     kv/          the commands, and the map that executes them
//     api/         the HTTP API for clients
//     demo/        runs a cluster that people can watch and break
//     log          writes the log to stderr
#include "config.hpp"
#include "config_report.hpp"
#include "demo/demo.hpp"
#include "server.hpp"

#include <fmt/format.h>
#include <getopt.h>

#include <array>
#include <cstdio>
#include <exception>
#include <string>
#include <variant>

namespace {

enum class Command { serve, check_config, recover, restore, demo, print_version, print_help, none };

Command command_of(int argc, char** argv, std::string& backup) {
  const std::array<option, 9> options{
      {{"help", no_argument, nullptr, 'h'},
       {"version", no_argument, nullptr, 'v'},
       {"check-config", no_argument, nullptr, 'c'},
       {"recover", no_argument, nullptr, 'r'},
       {"r", no_argument, nullptr, 'r'},  // abbreviations that --restore would make ambiguous
       {"re", no_argument, nullptr, 'r'},
       {"restore", required_argument, nullptr, 'b'},
       {"demo", no_argument, nullptr, 'd'},
       {}}};
  Command command = Command::serve;
  for (int chosen = 0; (chosen = getopt_long(argc, argv, "h", options.data(), nullptr)) != -1;) {
    switch (chosen) {
      case 'h':
        return Command::print_help;
      case 'v':
        return Command::print_version;
      case 'c':
        command = Command::check_config;
        break;
      case 'r':
        command = Command::recover;
        break;
      case 'b':
        command = Command::restore;
        backup = optarg;
        break;
      case 'd':
        command = Command::demo;
        break;
      default:
        return Command::none;  // getopt_long printed the reason
    }
  }
  if (optind == argc) return command;
  fmt::print(stderr, "kvserver: unexpected argument '{}'\n", argv[optind]);
  return Command::none;
}

void print_help() {
  fmt::print(
      "Runs one node of a replicated key-value store until it gets SIGTERM or SIGINT (Ctrl-C).\n"
      "Usage: kvserver [OPTION]\n\n"
      "  -h, --help      print this help and exit\n"
      "  --version       print the version and exit\n"
      "  --demo          run a cluster on this machine that you can watch and break in your browser\n"
      "  --check-config  check the environment variables and the TLS files, print the settings and exit\n"
      "  --recover       start a new cluster from the data of this node, if a majority is lost for good\n"
      "  --restore FILE  start a new cluster from a backup that raftctl has made\n\n"
      "All settings are environment variables. An empty variable counts as not set, except NODE_ID.\n\n");
  for (const kvserver::Variable& variable : kvserver::variables()) {
    fmt::print("  {:<24} {}\n  {:<24} default: {}\n", variable.name, variable.meaning, "", variable.default_value);
  }
  fmt::print(
      "\nExit codes: 0 stopped by a signal, 1 internal error, 2 wrong setting or option, 3 unusable data,\n"
      "4 full disk.\n"
      "Guide: docs/kvserver.md\n");
}

int run(int argc, char** argv) {
  std::string backup;
  const Command command = command_of(argc, argv, backup);
  if (command == Command::none) {
    fmt::print(stderr, "Run 'kvserver --help' for the options.\n");
    return kvserver::kExitConfig;
  }
  if (command == Command::print_help) {
    print_help();
    return 0;
  }
  if (command == Command::print_version) {
    fmt::print("kvserver {}\n", KVSERVER_VERSION);
    return 0;
  }
  if (command == Command::demo) return kvserver::run_demo();
  const auto loaded = kvserver::load_config(kvserver::process_environment);
  if (const auto* wrong = std::get_if<kvserver::ConfigError>(&loaded)) {
    fmt::print(stderr, "kvserver: {}\n", wrong->sentence);
    return kvserver::kExitConfig;
  }
  const auto& config = std::get<kvserver::Config>(loaded);
  if (command == Command::check_config) return kvserver::check_config(config);
  if (command == Command::restore) return kvserver::restore(config, backup);
  return command == Command::recover ? kvserver::recover(config) : kvserver::serve(config);
}

}  // namespace

int main(int argc, char** argv) {
  kvserver::hold_stop_signals();
  try {
    return run(argc, argv);
  } catch (const std::exception& error) {
    fmt::print(stderr, "kvserver: {}\n", error.what());
    return 1;
  }
}
