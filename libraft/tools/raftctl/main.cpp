// raftctl: shows and changes any cluster whose nodes serve libraft::AdminPages. This file declares the commands.
//
// They stand on cluster (requests, and the way to the leader), survey and hosts (who is who), progress (long work) and
// output (text and JSON).
#include "command_line.hpp"
#include "commands.hpp"
#include "hosts.hpp"
#include "output.hpp"
#include "progress.hpp"
#include "survey.hpp"

#include <libraft/http/settings.hpp>
#include <libraft/http/typed_input.hpp>

#include <fmt/format.h>
#include <unistd.h>

#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <exception>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

namespace raftctl {
namespace {

using libraft::tools::CommandLine;

constexpr std::chrono::seconds kWatchInterval{1};
constexpr std::chrono::duration<double> kCompletionTimeout{1};
/// The exit status of `__complete` that lets the shell offer files. No name in the output can imitate it.
constexpr int kCompleteFiles = 4;
constexpr char kReplacesAnyFile[] = "replace the file even if it has data that the new backup lacks";

struct Settings {
  std::string endpoints = "localhost:9080,localhost:9081,localhost:9082,localhost:9083";
  std::string output = "table";
  bool has_json_flag = false;
  double timeout_s = 30;
  libraft::TlsFiles tls;
  std::optional<std::uint64_t> group;
  Arguments arguments;
  std::FILE* report_stream = stdout;

  [[nodiscard]] bool is_json() const { return has_json_flag || output == "json"; }
  [[nodiscard]] Cluster cluster() const { return {endpoints, std::chrono::duration<double>(timeout_s), tls, group}; }
};

using Action = Report (*)(const Cluster&, const Arguments&);

/// Declares commands, and keeps what each does.
struct Commands {
  struct Command {
    Action action;
    bool is_of_placement;  ///< it concerns the whole cluster of hosts, so it takes no --group
  };

  CommandLine operator()(const char* name, Action action, const std::string& help, bool is_of_placement = false) {
    all.emplace(name, Command{action, is_of_placement});
    return line.command(name, help);
  }

  CommandLine& line;
  std::map<std::string, Command> all = {};
};

/// What to do if a command for a single group meets hosts, or one for hosts meets a single group.
const std::map<std::string, std::string> kCounterparts{
    {"add", "To add a host to the cluster, use 'raftctl add-host'."},
    {"remove", "To remove a host from the cluster, use 'raftctl remove-host'."},
    {"replace", "To replace a host, use 'raftctl add-host', and then 'raftctl remove-host'."},
    {"add-host", "To add a node to a single group, use 'raftctl add'."},
    {"remove-host", "To remove a node from a single group, use 'raftctl remove'."},
    {"restore", "The program of a node restores a single group, as in 'kvserver --restore FILE'."},
    {"recover", "The program of a node recovers a single group, as in 'kvserver --recover'."},
    {"give-way", "The program of a node lets it leave a single group, as in 'kvserver --give-way'."},
};

void declare_placement(Commands& commands, Arguments& given) {
  const auto command = [&commands](const char* name, Action action, const char* help) {
    return commands(name, action, help, true);
  };
  command("placement", show_placement, "Show the hosts and the groups that the placement knows, and its moves");
  CommandLine create = command("create-groups", create_groups, "Create groups on the hosts with the fewest replicas");
  create.argument("groups", given.groups, "a list such as 1-64,70");
  CommandLine erase = command("delete-groups", delete_groups, "Delete groups and their data for good");
  erase.argument("groups", given.groups, "a list such as 1-64,70");
  CommandLine move = command("move", move_replica, "Move a replica of a group to another host");
  move.argument("group", given.groups, "the group");
  move.argument("from", given.node, "a host that has a replica");
  move.argument("to", given.new_node, "a host that has none");
  CommandLine adding = command("add-host", add_host, "Add a host, or tell the cluster the new URL of one");
  adding.argument("host", given.new_node, "the id of the host");
  adding.argument("url", given.url, "the URL of its admin endpoints, such as http://10.0.0.4:9080");
  CommandLine drain = command("remove-host", remove_host, "Move all replicas off a host, and remove it for good");
  drain.argument("host", given.node, "the id of the host");
  CommandLine spread = command("rebalance", rebalance, "Spread the replicas and the leaders evenly over the hosts");
  CommandLine resize = command("set-replicas", set_replicas, "Change the number of voters of groups");
  resize.argument("groups", given.groups, "a list such as 1-64,70, or 'all'");
  resize.whole_number("count", given.replicas, "the voters of each group", 1);
  resize.require("count");
  resize.refuse("--replicas", "'set-replicas' takes the count as an argument, as in 'raftctl set-replicas 1-3 5'.");
  command("cancel-moves", cancel_moves, "End the rebalance and all removals of hosts, and take their moves back");
  command("begin-maintenance", begin_maintenance,
          "Keep leaders and new replicas away from a host, and never replace it")
      .argument("host", given.node, "the id of the host");
  command("end-maintenance", end_maintenance, "Let a host lead again")
      .argument("host", given.node, "the id of the host");
  CommandLine restoring = command("restore", restore, "Restore the groups of a backup in a cluster of hosts");
  restoring.argument("file", given.file, "the backup, on the machine of the first endpoint");
  restoring.text("--groups", given.chosen_groups,
                 "restore only these groups, also if they have no quorum or were deleted");
  restoring.flag("--replace", given.replaces_groups,
                 "take these groups back even if they run; later writes are set aside");
  restoring.refuse("--group", "'restore' takes no --group. To restore only some groups, name them with --groups.");
  for (CommandLine* const each : {&create, &restoring}) {
    each->whole_number("--replicas", given.replicas, "the voters of each group (default: 3)", 1);
  }
  CommandLine recovering =
      command("recover", recover, "Recover groups that have lost their majority for good; this can lose writes");
  recovering.argument("groups", given.groups,
                      "a list such as 1-64,70, or 'all'; groups with a quorum stay as they are");
  for (CommandLine* const each : {&drain, &spread, &restoring, &recovering}) {
    each->flag("--dry-run", given.is_dry_run, "only show the plan, and change nothing");
  }
  for (CommandLine* const each : {&create, &erase, &move, &resize, &recovering}) {
    for (const char* const name : {"--group", "--groups"}) {
      each->refuse(name, fmt::format("This command takes no {}. Name the groups in its first argument.", name));
    }
  }
  CommandLine leaving =
      command("give-way", give_way, "Let hosts set their data aside, and join the cluster of a stranger");
  leaving.argument("hosts", given.node,
                   "their ids, separated by commas, or 'all' that share the cluster of the endpoints");
  leaving.text("--to", given.placement, "the placement of the other cluster (default: that of the stranger)");
  command("set-aside", show_set_aside, "List the replicas that the hosts have set aside");
  CommandLine save =
      command("save-set-aside", save_set_aside, "Save replicas that are set aside as backups, and verify them");
  CommandLine discard = command("discard-set-aside", discard_set_aside, "Delete replicas that are set aside, for good");
  save.argument("host", given.node, "the id of the host, or 'all'");
  save.argument("replica", given.set_aside, "its id, or 'all' that may have writes which the cluster lacks");
  save.argument("file", given.file,
                "the file or the pipe to write, or - for the standard output; with 'all', a folder");
  save.flag("--force", given.is_forced, kReplacesAnyFile);
  discard.argument("host", given.node, "the id of the host");
  discard.argument("replicas", given.set_aside, "their ids, separated by commas, or 'all'");
  discard.flag("--force", given.is_forced, "also delete a replica that may be the last copy of its group");
  for (CommandLine* const each : {&erase, &resize, &restoring, &recovering, &leaving, &discard}) {
    each->flag("-y,--yes", given.is_confirmed, "do not ask at a terminal");
  }
}

void declare_tuning(Commands& command, Arguments& given) {
  CommandLine member = command("set-member", set_member, "Change the priority or the metadata of a member");
  member.argument("node", given.node, "the member");
  member.whole_number("--priority", given.priority,
                      "the healthy voter with the highest one leads; 0 avoids leadership");
  member.text("--metadata", given.metadata, "any text, such as a zone", CommandLine::Empty::allowed);
  command("options", show_options, "Show the options that can change without a restart")
      .text("node", given.node, "the node (default: all members)");
  CommandLine options = command("set-options", set_options, "Change options of running nodes, until they restart");
  options.text("node", given.node, "the node (default: all members)");
  for (std::size_t i = 0; i < kLiveOptions.size(); ++i) {
    options.whole_number(kLiveOptions[i].flag, given.options[i], kLiveOptions[i].help);
  }
}

void declare(Commands& command, Settings& settings) {
  CommandLine& line = command.line;
  line.text(
      "--endpoints", settings.endpoints,
      "URLs of one or more nodes, separated by commas (default: the variable RAFTCTL_ENDPOINTS, or the ports 9080 "
      "to 9083 of this machine)",
      CommandLine::Empty::allowed);
  line.file("--cacert", settings.tls.ca,
            "use TLS, and trust the CAs in this file (default: the variable RAFTCTL_CACERT)");
  line.file("--cert", settings.tls.certificate, "use TLS with this certificate (default: the variable RAFTCTL_CERT)");
  line.file("--key", settings.tls.key, "the private key of the certificate (default: the variable RAFTCTL_KEY)");
  line.whole_number("--group", settings.group, "on hosts of many groups, the group to show or change", 1);
  line.choice("-o,--output", settings.output, {"table", "json"}, "print text for people, or JSON (default: table)");
  line.flag("--json", settings.has_json_flag, "the same as -o json");
  for (const char* const name : {"--output", "--json"}) line.take_at_once(name);  // a mistake must give JSON too
  line.duration("--timeout", settings.timeout_s,
                "give up after this time without progress, such as 10s or 2m (default: 30s)", 0.1);

  Arguments& given = settings.arguments;
  CommandLine status = command("status", show_status, "Show all nodes, and how many of them may fail");
  status.flag("-w,--watch", given.is_watching, "repeat this every second until Ctrl-C");
  command("members", show_members, "List the members");

  CommandLine adding = command("add", add, "Add a node, or tell the cluster the new URL of a member");
  CommandLine replacing = command("replace", replace, "Add a node and remove another one in one change");
  replacing.argument("node", given.node, "the member to remove");
  for (CommandLine* const each : {&adding, &replacing}) {
    each->argument("new-node", given.new_node, "the name of the new node");
    each->argument("url", given.url, "the URL of the new node, such as http://10.0.0.4:9080");
    each->choice("--role", given.role, {"voter", "learner"}, "what the node becomes (default: voter)");
    each->flag("--no-wait", given.waits_not, "do not wait until the new node has all data");
  }
  CommandLine removing = command("remove", remove, "Remove a member");
  removing.argument("node", given.node, "the member to remove");
  command("cancel", cancel, "Cancel the change of members that is in progress, and keep all voters");
  command("transfer", transfer, "Make another node the leader")
      .text("node", given.node, "the new leader (default: the old leader chooses)");
  declare_tuning(command, given);
  command("explain", explain, "Say in words whether the cluster works, and if not, why")
      .whole_number("--entry", given.entry, "also say whether the log entry N is committed", 1);
  command("debug", debug, "Collect the status, problems, options and metrics of all members, without data")
      .argument("file", given.file, "the JSON file to write, or - for the standard output");
  command("snapshot", take_snapshots, "Let nodes save a snapshot now, and shorten their logs")
      .text("node", given.node, "the node (default: all members)");
  CommandLine backup = command("backup", back_up, "Save all data of the running cluster in a file, and verify it");
  backup.argument("file", given.file, "the file or the pipe to write, or - for the standard output");
  backup.text("node", given.node, "the node that makes the backup (default: the leader)");
  backup.flag("--local", given.is_local, "save what one node has applied, even without a quorum");
  backup.flag("--force", given.is_forced, kReplacesAnyFile);
  command("verify-backup", check_backup, "Compare a backup with its checksums; needs no cluster")
      .argument("file", given.file, "the file or the pipe to read, or - for the standard input");
  command("wait", wait_until_safe, "Wait until all members have caught up, so that it is safe to stop one");
  command("verify", verify, "Compare the replicas of all members now");
  CommandLine forget =
      command("forget-clients", forget_clients, "Forget expired clients; their old requests can then run again");
  for (CommandLine* const each : {&removing, &forget}) {
    each->flag("-y,--yes", given.is_confirmed, "do not ask at a terminal");
  }
  command("accept-loss", accept_loss, "Stop waiting for voters that are down after a torn write; this can lose writes")
      .flag("-y,--yes", given.is_confirmed, "do not ask at a terminal");
  command("groups", show_groups, "Show hosts of many groups, and their unhealthy groups")
      .whole_number("--limit", given.limit, "list at most N unhealthy groups of each host (default: 20)");
  declare_placement(command, given);
}

/// Returns the nodes or the hosts that an argument with this name can stand for.
std::vector<std::string> ids_for(const std::string& argument, const Settings& settings) {
  if (argument == "node") {
    try {
      return member_names(settings.cluster());
    } catch (const NeedsGroup&) {
      return host_ids(settings.cluster());
    }
  }
  const bool is_host = argument == "host" || argument == "hosts" || argument == "from" || argument == "to";
  return is_host ? host_ids(settings.cluster()) : std::vector<std::string>();
}

/// Prints what a shell can offer for the last word. Returns the exit status.
int complete(CommandLine& line, Settings& settings, std::vector<std::string> words) {
  bool is_file = false;
  const auto values_of = [&](const std::string& what) {
    settings.timeout_s = kCompletionTimeout.count();
    is_file = what == "file" || what == "FILE";
    return ids_for(what, settings);
  };
  for (const std::string& offer : line.completions(std::move(words), values_of)) fmt::print("{}\n", offer);
  return is_file ? kCompleteFiles : kDone;
}

/// Returns the exit code. A lost report leaves a script without the outcome.
int print_report(const Report& report, const Settings& settings) {
  const std::string output = settings.is_json() ? printable_json(report.json) + "\n" : report.text;
  if (write_text(settings.report_stream, output)) return report.exit_code;
  write_text(stderr, "raftctl: The output cannot be written.\n");
  return report.exit_code == kDone ? kUnknown : report.exit_code;
}

Report report_of(const Failure& failure) {
  return {std::string(failure.what()) + "\n", failure_json(failure.exit_code, failure.what()), failure.exit_code};
}

int print_failure(const Failure& failure, const Settings& settings) {
  write_text(stderr, fmt::format("raftctl: {}\n", failure.what()));
  return settings.is_json() ? print_report(report_of(failure), settings) : failure.exit_code;
}

/// Returns only if the output cannot be written.
int watch(const Settings& settings) {
  const bool clears = isatty(STDOUT_FILENO) != 0 && !settings.is_json();
  while (true) {
    Report report;
    try {
      report = show_status(settings.cluster(), settings.arguments);
    } catch (const Failure& failure) {
      if (failure.exit_code == kUsage) throw;
      report = report_of(failure);
    }
    if (clears) std::fputs("\x1b[2J\x1b[H", stdout);
    report.exit_code = kDone;
    if (const int code = print_report(report, settings); code != kDone) return code;
    std::this_thread::sleep_for(kWatchInterval);
  }
}

/// The pages show a name with escapes, and take it in that spelling.
void tidy_names(Arguments& given, bool are_hosts) {
  for (std::string* const id : {&given.node, &given.new_node}) {
    if (are_hosts && !libraft::http::unwrapped(*id).empty()) *id = std::string(libraft::http::unwrapped(*id));
  }
  given.node = libraft::http::printable(given.node);
  for (const std::string& text : {given.new_node, given.url}) {
    if (libraft::http::printable(text) == text) continue;
    throw Failure(kUsage, libraft::http::in_quotes(text) + " contains a control character.");
  }
}

void read_variable(const char* name, std::string& value) {
  const char* const given = std::getenv(name);
  const std::string_view text = libraft::http::unwrapped(given == nullptr ? "" : given);
  if (!text.empty()) value = text;
}

Report act(const std::string& command, Action action, const Settings& settings) {
  const auto with_counterpart = [&command](const Failure& failure) {
    const auto found = kCounterparts.find(command);
    return found == kCounterparts.end() ? failure : Failure(failure.exit_code, failure.what() + ('\n' + found->second));
  };
  try {
    return action(settings.cluster(), settings.arguments);
  } catch (const NeedsGroup& failure) {
    throw with_counterpart(failure);
  } catch (const NeedsHosts& failure) {
    throw with_counterpart(failure);
  }
}

int run(int argc, const char* const* argv, Settings& settings) {
  read_variable("RAFTCTL_ENDPOINTS", settings.endpoints);
  read_variable("RAFTCTL_CACERT", settings.tls.ca);
  read_variable("RAFTCTL_CERT", settings.tls.certificate);
  read_variable("RAFTCTL_KEY", settings.tls.key);
  CommandLine line(
      "Shows and changes the cluster of any service that serves the admin endpoints of libraft.\n"
      "\n"
      "Exit status: 0 done, 1 not done, 2 wrong options, 3 perhaps done, or not complete yet.");
  Commands commands{line};
  declare(commands, settings);
  if (argc > 1 && std::string_view(argv[1]) == "__complete") return complete(line, settings, {argv + 2, argv + argc});
  const std::vector<std::string_view> known{"RAFTCTL_ENDPOINTS", "RAFTCTL_CACERT", "RAFTCTL_CERT", "RAFTCTL_KEY"};
  for (const std::string& sentence : libraft::http::unknown_variables(known, {"RAFTCTL_"})) {
    write_text(stderr, fmt::format("Warning: {}\n", sentence));
  }
  if (const auto end = line.parse(argc, argv)) {
    if (*end == kDone || !settings.is_json()) return *end;
    return print_report(report_of(Failure(kUsage, line.mistake())), settings);
  }
  const bool saves = line.chosen() == "backup" || line.chosen() == "save-set-aside";
  if (saves && is_standard_output(settings.arguments.file)) settings.report_stream = stderr;
  if (settings.is_json()) show_progress_as_json();
  const auto [action, is_of_placement] = commands.all.at(line.chosen());
  tidy_names(settings.arguments, is_of_placement);
  if (settings.group && line.chosen() == "groups") {
    throw Failure(kUsage, "'groups' shows all groups. For one of them, use 'status' with --group.");
  }
  if (settings.arguments.is_watching) return watch(settings);
  if (settings.group && is_of_placement) {
    throw Failure(kUsage, fmt::format("'{}' takes no --group. Its --help says how to name groups.", line.chosen()));
  }
  return print_report(act(line.chosen(), action, settings), settings);
}

}  // namespace
}  // namespace raftctl

int main(int argc, char** argv) {
  raftctl::Settings settings;
  try {
    return raftctl::run(argc, argv, settings);
  } catch (const raftctl::Failure& failure) {
    return raftctl::print_failure(failure, settings);
  } catch (const std::exception& error) {
    return raftctl::print_failure({raftctl::kNotDone, error.what()}, settings);
  }
}
