// raftctl: shows and changes any cluster whose nodes serve libraft::AdminPages.
//
//     commands  what each command does
//     changes   the commands add, replace, remove and cancel
//     backup    the command backup
//     verify    the command verify
//     groups    the command groups
//     survey    checks the cluster and the id of each node
//     cluster   finds the leader and sends requests
#include "command_line.hpp"
#include "commands.hpp"

#include <libraft/http/typed_input.hpp>

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <exception>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

namespace {

using libraft::tools::CommandLine;
using raftctl::Arguments;
using raftctl::Cluster;
using raftctl::Failure;
using raftctl::printable;
using raftctl::Report;

constexpr std::chrono::seconds kWatchInterval{1};
constexpr std::chrono::duration<double> kCompletionTimeout{1};

struct Settings {
  std::string endpoints = "localhost:9080,localhost:9081,localhost:9082,localhost:9083";
  std::string output = "table";
  double timeout_s = 30;
  libraft::TlsFiles tls;
  std::optional<std::uint64_t> group;
  Arguments arguments;

  [[nodiscard]] Cluster cluster() const { return {endpoints, std::chrono::duration<double>(timeout_s), tls, group}; }
};

using Action = Report (*)(const Cluster&, const Arguments&);

const std::map<std::string, Action> kActions{
    {"status", raftctl::show_status},
    {"members", raftctl::show_members},
    {"add", raftctl::add},
    {"remove", raftctl::remove},
    {"replace", raftctl::replace},
    {"transfer", raftctl::transfer},
    {"explain", raftctl::explain},
    {"snapshot", raftctl::take_snapshots},
    {"backup", raftctl::back_up},
    {"verify", raftctl::verify},
    {"groups", raftctl::show_groups},
    {"cancel", raftctl::cancel},
    {"forget-clients", raftctl::forget_clients},
};

void declare(CommandLine& line, Settings& settings) {
  line.text(
      "--endpoints", settings.endpoints,
      "URLs of one or more nodes, separated by commas (default: the variable RAFTCTL_ENDPOINTS, or the ports 9080 "
      "to 9083 of this machine)");
  line.text("--cacert", settings.tls.ca,
            "use TLS, and trust the authorities in this file (default: the variable RAFTCTL_CACERT)");
  line.text("--cert", settings.tls.certificate, "use TLS with this certificate (default: the variable RAFTCTL_CERT)");
  line.text("--key", settings.tls.key, "the private key of the certificate (default: the variable RAFTCTL_KEY)");
  line.whole_number("--group", settings.group, "on hosts of many groups, the group to show or change", 1);
  line.choice("-o,--output", settings.output, {"table", "json"}, "print text for people, or JSON (default: table)");
  line.number("--timeout", settings.timeout_s, "give up after N seconds (default: 30)", 0.1);

  Arguments& given = settings.arguments;
  CommandLine status = line.command("status", "Show all nodes, and how many of them may fail");
  status.flag("-w,--watch", given.is_watching, "repeat this every second until Ctrl-C");
  (void)line.command("members", "List the members");

  CommandLine add = line.command("add", "Add a node, or tell the cluster the new URL of a member");
  CommandLine replace = line.command("replace", "Add a node and remove another one in one change");
  replace.argument("node", given.node, "the member to remove");
  for (CommandLine* const command : {&add, &replace}) {
    command->argument("new-node", given.new_node, "the name of the new node");
    command->argument("url", given.url, "the URL of the new node, such as http://10.0.0.4:9080");
    command->choice("--role", given.role, {"voter", "learner"}, "what the node becomes (default: voter)");
    command->flag("--no-wait", given.waits_not, "do not wait until the new node has all data");
  }
  line.command("remove", "Remove a member").argument("node", given.node, "the member to remove");
  (void)line.command("cancel", "Cancel the change of members that is in progress, and keep all voters");
  line.command("transfer", "Make another node the leader")
      .text("node", given.node, "the new leader (default: the old leader chooses)");
  line.command("explain", "Say in words whether the cluster works, and if not, why")
      .whole_number("--entry", given.entry, "also say whether the log entry N is committed", 1);
  line.command("snapshot", "Let nodes save a snapshot now, and shorten their logs")
      .text("node", given.node, "the node (default: all members)");
  line.command("backup", "Save all data of the running cluster in a file, and verify it")
      .argument("file", given.file, "the file to write");
  (void)line.command("verify", "Compare the replicas of all members now");
  (void)line.command("forget-clients", "Forget expired clients; their old requests can then run again");
  line.command("groups", "Show hosts of many groups, and their unhealthy groups")
      .whole_number("--limit", given.limit, "list at most N unhealthy groups of each host (default: 20)");
}

/// Prints what a shell can offer for the last word.
void complete(const CommandLine& line, Settings settings, const std::vector<std::string>& words) {
  const auto take = [&words](const char* name, std::string& value) {
    const auto option = std::find(words.begin(), words.end(), name);
    if (words.end() - option > 1) value = option[1];
  };
  take("--endpoints", settings.endpoints);
  take("--cacert", settings.tls.ca);
  take("--cert", settings.tls.certificate);
  take("--key", settings.tls.key);
  settings.timeout_s = kCompletionTimeout.count();
  const auto values_of = [&settings](const std::string& what) {
    return what == "node" ? raftctl::member_names(settings.cluster()) : std::vector<std::string>();
  };
  for (const std::string& offer : line.completions(words, values_of)) fmt::print("{}\n", offer);
}

std::string output_of(const Report& report, const Settings& settings) {
  return settings.output == "json" ? report.json + "\n" : printable(report.text);
}

[[noreturn]] void watch(const Settings& settings) {
  const bool is_terminal = isatty(STDOUT_FILENO) != 0;
  while (true) {
    std::string output;
    try {
      const Cluster cluster = settings.cluster();
      output = output_of(raftctl::show_status(cluster, settings.arguments), settings);
    } catch (const Failure& failure) {
      if (failure.exit_code == raftctl::kUsage) throw;
      output = printable(failure.what()) + "\n";
    }
    constexpr std::string_view kClear = "\x1b[2J\x1b[H";
    fmt::print("{}{}", is_terminal ? kClear : "", output);
    std::fflush(stdout);
    std::this_thread::sleep_for(kWatchInterval);
  }
}

void read_variable(const char* name, std::string& value) {
  const char* const given = std::getenv(name);
  const std::string_view text = libraft::readable::unwrapped(given == nullptr ? "" : given);
  if (!text.empty()) value = text;
}

int run(int argc, const char* const* argv) {
  Settings settings;
  read_variable("RAFTCTL_ENDPOINTS", settings.endpoints);
  read_variable("RAFTCTL_CACERT", settings.tls.ca);
  read_variable("RAFTCTL_CERT", settings.tls.certificate);
  read_variable("RAFTCTL_KEY", settings.tls.key);
  CommandLine line(
      "Shows and changes the cluster of any service that serves the pages of libraft::AdminPages.\n"
      "\n"
      "Exit status: 0 done, 1 not done, 2 wrong options, 3 perhaps done, or not complete yet.");
  declare(line, settings);
  if (argc > 1 && std::string_view(argv[1]) == "__complete") {
    complete(line, settings, {argv + 2, argv + argc});
    return raftctl::kDone;
  }
  if (const auto end = line.parse(argc, argv)) return *end;
  if (settings.group && line.chosen() == "groups") {
    throw Failure(raftctl::kUsage, "'groups' shows all groups. For one of them, use 'status' with --group.");
  }
  if (settings.arguments.is_watching) watch(settings);
  const Cluster cluster = settings.cluster();
  const Report report = kActions.at(line.chosen())(cluster, settings.arguments);
  fmt::print("{}", output_of(report, settings));
  return report.exit_code;
}

}  // namespace

int main(int argc, char** argv) {
  try {
    return run(argc, argv);
  } catch (const Failure& failure) {
    fmt::print(stderr, "raftctl: {}\n", printable(failure.what()));
    return failure.exit_code;
  } catch (const std::exception& error) {
    fmt::print(stderr, "raftctl: {}\n", error.what());
    return raftctl::kNotDone;
  }
}
