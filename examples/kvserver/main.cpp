// kvserver: a node of a replicated key-value store, configured by environment variables.
//
//     server       chooses the storage and the transport, and connects all parts; read it first
//     config       reads the environment variables
//     data_folder  refuses a folder with the data of another node
//     recover      makes a new cluster from the data of one node or from a backup, or leaves a cluster
//     kv/          the commands, and the map that executes them
//     api/         the HTTP API for clients
//     demo/        runs a cluster that people can watch and break
#include "config.hpp"
#include "demo/demo.hpp"
#include "server.hpp"

#include <libraft/start_node.hpp>

#include <fmt/format.h>

#include <array>
#include <cstdio>
#include <cstdlib>
#include <exception>
#include <string>

namespace {

void print_help() {
  fmt::print(
      "Runs one node of a replicated key-value store until it gets SIGTERM or SIGINT (Ctrl-C).\n"
      "Usage: kvserver [OPTION]\n\n"
      "  -h, --help      print this help and exit\n"
      "  --version       print the version and exit\n"
      "  --demo          run a cluster on this machine that you can watch and break in your browser\n"
      "  --check-config  check the environment variables and the TLS files, print the settings, change nothing\n"
      "  --recover       start a new cluster from the data of this node, if a majority is lost for good\n"
      "  --restore FILE  start a new cluster from a backup that raftctl has made; - is the standard input\n"
      "  --give-way      set the data aside, so that this node joins the other cluster after a split brain\n"
      "  --resume        let this node serve again after a stranger or a divergence has stopped it\n\n"
      "All settings are environment variables. An empty variable counts as not set, except NODE_ID.\n\n");
  for (const kvserver::Variable& variable : kvserver::variables()) {
    fmt::print("  {:<24} {}\n  {:<24} default: {}\n", variable.name, variable.meaning, "", variable.default_value);
  }
  fmt::print(
      "\nExit codes: 0 stopped by a signal, 1 internal error, 2 wrong setting or option, 3 unusable data,\n"
      "4 full disk.\n"
      "Guide: docs/operating/kvserver.md\n");
}

int refuse_argument(const char* what, const char* word) {
  return kvserver::report({kvserver::kExitConfig, fmt::format("{} '{}'. See 'kvserver --help'.", what, word)});
}

/// Returns the letter of the first option that begins with `word`, or 0.
char letter_of(std::string_view word) {
  constexpr std::array kOptions{"-h",        "--help", "--version",  "--check-config", "--recover",
                                "--restore", "--demo", "--give-way", "--resume"};
  for (std::size_t i = 0; i < kOptions.size(); ++i) {
    if (std::string_view(kOptions[i]).starts_with(word)) return "hhvcrbdgu"[i];
  }
  return 0;
}

int run(int argc, char** argv) {
  char command = 0;  // the letter of the last option, but no option overrides --check-config
  std::string backup;
  const char* unexpected = nullptr;
  for (int i = 1; i < argc; ++i) {
    const std::string_view word = argv[i];
    if (word == "--" || word == "-" || !word.starts_with('-')) {
      if (unexpected == nullptr) unexpected = argv[word == "--" ? i + 1 : i];  // argv ends with a null pointer
      if (word == "--") break;
      continue;
    }
    const std::string_view name = word.substr(0, word.find('='));
    const char chosen = letter_of(name);
    if (chosen == 0 || (name != word && chosen != 'b')) return refuse_argument("unrecognized option", argv[i]);
    if (chosen == 'b' && name == word && i + 1 == argc) return refuse_argument("a file must follow", argv[i]);
    if (chosen == 'h') print_help();
    if (chosen == 'v') fmt::print("kvserver {}\n", KVSERVER_VERSION);
    if (chosen == 'h' || chosen == 'v') return 0;
    if (chosen == 'b') backup = name == word ? argv[++i] : word.substr(name.size() + 1);
    if (command != 'c') command = chosen;
  }
  if (unexpected != nullptr) return refuse_argument("unexpected argument", unexpected);
  if (command == 'd') return kvserver::run_demo(argv[0]);
  // A signal ends the other commands at once.
  if (command != 0) libraft::StopSignals::release();
  const auto config = kvserver::load_config([](const char* name) {
    const char* const value = std::getenv(name);
    return value == nullptr ? std::nullopt : std::optional<std::string>(value);
  });
  if (!config || (command != 0 && command != 'c')) {  // the others show all warnings
    for (const std::string& unknown : kvserver::unknown_variables()) fmt::print(stderr, "kvserver: {}\n", unknown);
  }
  if (!config) return kvserver::report(config.error());
  if (command == 'c') return kvserver::check_config(*config);
  return command != 0 ? kvserver::change_cluster(*config, command, backup) : kvserver::serve(*config);
}

}  // namespace

int main(int argc, char** argv) {
  libraft::StopSignals::hold();  // so that an early signal stops the server in the normal way
  try {
    return run(argc, argv);
  } catch (const std::exception& error) {
    return kvserver::report({1, error.what()});
  }
}
