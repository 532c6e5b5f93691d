// raftctl: shows and changes any cluster whose nodes serve libraft::AdminPages.
//
//     commands  what each command does
//     changes   the commands add, replace, remove and cancel
//     attributes the command set-member
//     options   the commands options and set-options
//     backup    the commands backup, save-set-aside and verify-backup, with backup_source and download
//     wait      the command wait
//     verify    the command verify, with verify_groups for hosts
//     groups    the command groups
//     placement the commands that add hosts, and create, move and restore groups
//     recover   the command recover
//     set_aside the commands set-aside and discard-set-aside
//     hosts     asks hosts of many groups
//     output    prints text and JSON
//     survey    checks the cluster and the id of each node
//     cluster   finds the leader and sends requests
#include "command_line.hpp"
#include "commands.hpp"
#include "hosts.hpp"
#include "output.hpp"
#include "survey.hpp"

#include <libraft/http/settings.hpp>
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
using raftctl::Report;
using raftctl::write_text;

constexpr std::chrono::seconds kWatchInterval{1};
constexpr std::chrono::duration<double> kCompletionTimeout{1};
/// The exit status of `__complete` that lets the shell offer files. No name in the output can imitate it.
constexpr int kCompleteFiles = 4;
constexpr char kReplacesAnyFile[] = "replace the file even if it has data that the new backup lacks";

struct Settings {
  std::string endpoints = "localhost:9080,localhost:9081,localhost:9082,localhost:9083";
  std::string output = "table";
  double timeout_s = 30;
  libraft::TlsFiles tls;
  std::optional<std::uint64_t> group;
  Arguments arguments;
  std::FILE* report_stream = stdout;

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
    {"verify-backup", raftctl::check_backup},
    {"wait", raftctl::wait_until_safe},
    {"verify", raftctl::verify},
    {"groups", raftctl::show_groups},
    {"cancel", raftctl::cancel},
    {"forget-clients", raftctl::forget_clients},
    {"accept-loss", raftctl::accept_loss},
    {"set-member", raftctl::set_member},
    {"options", raftctl::show_options},
    {"set-options", raftctl::set_options},
};

/// These concern the whole cluster of hosts, so they take no --group.
const std::map<std::string, Action> kPlacementActions{
    {"placement", raftctl::show_placement},
    {"create-groups", raftctl::create_groups},
    {"delete-groups", raftctl::delete_groups},
    {"move", raftctl::move_replica},
    {"add-host", raftctl::add_host},
    {"remove-host", raftctl::remove_host},
    {"rebalance", raftctl::rebalance},
    {"set-replicas", raftctl::set_replicas},
    {"cancel-moves", raftctl::cancel_moves},
    {"begin-maintenance", raftctl::begin_maintenance},
    {"end-maintenance", raftctl::end_maintenance},
    {"restore", raftctl::restore},
    {"recover", raftctl::recover},
    {"give-way", raftctl::give_way},
    {"set-aside", raftctl::show_set_aside},
    {"save-set-aside", raftctl::save_set_aside},
    {"discard-set-aside", raftctl::discard_set_aside},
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

void declare_placement(CommandLine& line, Arguments& given) {
  (void)line.command("placement", "Show the hosts and the groups that the placement knows, and its moves");
  CommandLine create = line.command("create-groups", "Create groups on the hosts with the fewest replicas");
  create.argument("groups", given.groups, "a list such as 1-64,70");
  CommandLine erase = line.command("delete-groups", "Delete groups and their data for good");
  erase.argument("groups", given.groups, "a list such as 1-64,70");
  CommandLine move = line.command("move", "Move a replica of a group to another host");
  move.argument("group", given.groups, "the group");
  move.argument("from", given.node, "a host that has a replica");
  move.argument("to", given.new_node, "a host that has none");
  CommandLine add = line.command("add-host", "Add a host, or tell the cluster the new URL of one");
  add.argument("host", given.new_node, "the id of the host");
  add.argument("url", given.url, "the URL of its admin endpoints, such as http://10.0.0.4:9080");
  line.command("remove-host", "Move all replicas off a host, and remove it for good")
      .argument("host", given.node, "the id of the host");
  (void)line.command("rebalance", "Spread the replicas and the leaders evenly over the hosts");
  CommandLine resize = line.command("set-replicas", "Change the number of voters of groups");
  resize.argument("groups", given.groups, "a list such as 1-64,70, or 'all'");
  resize.whole_number("count", given.replicas, "the voters of each group", 1);
  resize.require("count");
  resize.refuse("--replicas", "'set-replicas' takes the count as an argument, as in 'raftctl set-replicas 1-3 5'.");
  (void)line.command("cancel-moves", "End the rebalance and all removals of hosts, and take their moves back");
  line.command("begin-maintenance", "Keep leaders and new replicas away from a host, and never replace it")
      .argument("host", given.node, "the id of the host");
  line.command("end-maintenance", "Let a host lead again").argument("host", given.node, "the id of the host");
  CommandLine restore = line.command("restore", "Restore the groups of a backup in a cluster of hosts");
  restore.argument("file", given.file, "the backup, on the machine of the first endpoint");
  restore.text("--groups", given.chosen_groups,
               "restore only these groups, also if they have no quorum or were deleted");
  restore.flag("--replace", given.replaces_groups,
               "take these groups back even if they run; later writes are set aside");
  restore.refuse("--group", "'restore' takes no --group. To restore only some groups, name them with --groups.");
  for (CommandLine* const command : {&create, &restore}) {
    command->whole_number("--replicas", given.replicas, "the voters of each group (default: 3)", 1);
  }
  CommandLine recover =
      line.command("recover", "Recover groups that have lost their majority for good; this can lose writes");
  recover.argument("groups", given.groups, "a list such as 1-64,70, or 'all'; groups with a quorum stay as they are");
  recover.flag("--dry-run", given.is_dry_run, "only show the plan");
  for (CommandLine* const command : {&create, &erase, &move, &resize, &recover}) {
    for (const char* const name : {"--group", "--groups"}) {
      command->refuse(name, fmt::format("This command takes no {}. Name the groups in its first argument.", name));
    }
  }
  CommandLine give_way = line.command("give-way", "Let hosts set their data aside, and join the cluster of a stranger");
  give_way.argument("hosts", given.node,
                    "their ids, separated by commas, or 'all' that share the cluster of the endpoints");
  give_way.text("--to", given.placement, "the placement of the other cluster (default: that of the stranger)");
  (void)line.command("set-aside", "List the replicas that the hosts have set aside");
  CommandLine save = line.command("save-set-aside", "Save replicas that are set aside as backups, and verify them");
  CommandLine discard = line.command("discard-set-aside", "Delete replicas that are set aside, for good");
  save.argument("host", given.node, "the id of the host, or 'all'");
  save.argument("replica", given.set_aside, "its id, or 'all' that may have writes which the cluster lacks");
  save.argument("file", given.file,
                "the file or the pipe to write, or - for the standard output; with 'all', a folder");
  save.flag("--force", given.is_forced, kReplacesAnyFile);
  discard.argument("host", given.node, "the id of the host");
  discard.argument("replicas", given.set_aside, "their ids, separated by commas, or 'all'");
  discard.flag("--force", given.is_forced, "also delete a replica that may be the last copy of its group");
  for (CommandLine* const command : {&erase, &resize, &restore, &recover, &give_way, &discard}) {
    command->flag("-y,--yes", given.is_confirmed, "do not ask at a terminal");
  }
}

void declare_tuning(CommandLine& line, Arguments& given) {
  CommandLine member = line.command("set-member", "Change the priority or the metadata of a member");
  member.argument("node", given.node, "the member");
  member.whole_number("--priority", given.priority,
                      "the healthy voter with the highest one leads; 0 avoids leadership");
  member.text("--metadata", given.metadata, "any text, such as a zone", CommandLine::Empty::allowed);
  line.command("options", "Show the options that can change without a restart")
      .text("node", given.node, "the node (default: all members)");
  CommandLine options = line.command("set-options", "Change options of running nodes, until they restart");
  options.text("node", given.node, "the node (default: all members)");
  for (std::size_t i = 0; i < raftctl::kLiveOptions.size(); ++i) {
    options.whole_number(raftctl::kLiveOptions[i].flag, given.options[i], raftctl::kLiveOptions[i].help);
  }
}

void declare(CommandLine& line, Settings& settings) {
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
  line.refuse("--json", "There is no option --json. Use -o json.");
  line.duration("--timeout", settings.timeout_s, "give up after this time, such as 10, 10s or 2m (default: 30 seconds)",
                0.1);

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
  CommandLine remove = line.command("remove", "Remove a member");
  remove.argument("node", given.node, "the member to remove");
  (void)line.command("cancel", "Cancel the change of members that is in progress, and keep all voters");
  line.command("transfer", "Make another node the leader")
      .text("node", given.node, "the new leader (default: the old leader chooses)");
  declare_tuning(line, given);
  line.command("explain", "Say in words whether the cluster works, and if not, why")
      .whole_number("--entry", given.entry, "also say whether the log entry N is committed", 1);
  line.command("snapshot", "Let nodes save a snapshot now, and shorten their logs")
      .text("node", given.node, "the node (default: all members)");
  CommandLine backup = line.command("backup", "Save all data of the running cluster in a file, and verify it");
  backup.argument("file", given.file, "the file or the pipe to write, or - for the standard output");
  backup.text("node", given.node, "the node that makes the backup (default: the leader)");
  backup.flag("--local", given.is_local, "save what one node has applied, even without a quorum");
  backup.flag("--force", given.is_forced, kReplacesAnyFile);
  line.command("verify-backup", "Compare a backup with its checksums; needs no cluster")
      .argument("file", given.file, "the file or the pipe to read, or - for the standard input");
  (void)line.command("wait", "Wait until all members have caught up, so that it is safe to stop one");
  (void)line.command("verify", "Compare the replicas of all members now");
  CommandLine forget = line.command("forget-clients", "Forget expired clients; their old requests can then run again");
  for (CommandLine* const command : {&remove, &forget}) {
    command->flag("-y,--yes", given.is_confirmed, "do not ask at a terminal");
  }
  line.command("accept-loss", "Stop waiting for voters that are down after a torn write; this can lose writes")
      .flag("-y,--yes", given.is_confirmed, "do not ask at a terminal");
  line.command("groups", "Show hosts of many groups, and their unhealthy groups")
      .whole_number("--limit", given.limit, "list at most N unhealthy groups of each host (default: 20)");
  declare_placement(line, given);
}

/// Returns the nodes or the hosts that an argument with this name can stand for.
std::vector<std::string> ids_for(const std::string& argument, const Settings& settings) {
  if (argument == "node") {
    try {
      return raftctl::member_names(settings.cluster());
    } catch (const raftctl::NeedsGroup&) {
      return raftctl::host_ids(settings.cluster());
    }
  }
  const bool is_host = argument == "host" || argument == "hosts" || argument == "from" || argument == "to";
  return is_host ? raftctl::host_ids(settings.cluster()) : std::vector<std::string>();
}

/// Prints what a shell can offer for the last word. Returns the exit status.
int complete(const CommandLine& line, Settings settings, const std::vector<std::string>& words) {
  const auto take = [&words](const char* name, std::string& value) {
    const auto option = std::find(words.begin(), words.end(), name);
    if (words.end() - option > 1) value = option[1];
  };
  take("--endpoints", settings.endpoints);
  take("--cacert", settings.tls.ca);
  take("--cert", settings.tls.certificate);
  take("--key", settings.tls.key);
  settings.timeout_s = kCompletionTimeout.count();
  bool is_file = false;
  const auto values_of = [&](const std::string& what) {
    is_file = what == "file" || what == "FILE";
    return ids_for(what, settings);
  };
  for (const std::string& offer : line.completions(words, values_of)) fmt::print("{}\n", offer);
  return is_file ? kCompleteFiles : raftctl::kDone;
}

/// Finds -o json before the parser does, so that a mistake in the other options gives JSON too.
bool asks_for_json(const std::vector<std::string>& words) {
  std::string before;
  for (const std::string& given : words) {
    const std::string word = libraft::http::in_lower_case(given);
    if (word == "-ojson" || word == "--output=json") return true;
    if (word == "json" && (before == "-o" || before == "--output")) return true;
    before = word;
  }
  return false;
}

/// Returns the exit code. A lost report leaves a script without the outcome.
int print_report(const Report& report, const Settings& settings) {
  const std::string output = settings.output == "json" ? raftctl::printable_json(report.json) + "\n" : report.text;
  if (write_text(settings.report_stream, output)) return report.exit_code;
  write_text(stderr, "raftctl: The output cannot be written.\n");
  return report.exit_code == raftctl::kDone ? raftctl::kUnknown : report.exit_code;
}

Report report_of(const Failure& failure) {
  return {std::string(failure.what()) + "\n", raftctl::failure_json(failure.exit_code, failure.what()),
          failure.exit_code};
}

int print_failure(const Failure& failure, const Settings& settings) {
  write_text(stderr, fmt::format("raftctl: {}\n", failure.what()));
  return settings.output == "json" ? print_report(report_of(failure), settings) : failure.exit_code;
}

/// Returns only if the output cannot be written.
int watch(const Settings& settings) {
  const bool clears = isatty(STDOUT_FILENO) != 0 && settings.output != "json";
  while (true) {
    Report report;
    try {
      report = raftctl::show_status(settings.cluster(), settings.arguments);
    } catch (const Failure& failure) {
      if (failure.exit_code == raftctl::kUsage) throw;
      report = report_of(failure);
    }
    if (clears) std::fputs("\x1b[2J\x1b[H", stdout);
    report.exit_code = raftctl::kDone;
    if (const int code = print_report(report, settings); code != raftctl::kDone) return code;
    std::this_thread::sleep_for(kWatchInterval);
  }
}

void trim_hosts(Arguments& given) {
  for (std::string* const id : {&given.node, &given.new_node}) {
    const std::string trimmed(libraft::http::unwrapped(*id));
    if (!trimmed.empty()) *id = trimmed;
  }
}

/// The pages show a name with escapes, and take it in that spelling.
void escape_names(Arguments& given) {
  given.node = libraft::http::printable(given.node);
  for (const std::string& text : {given.new_node, given.url}) {
    if (libraft::http::printable(text) == text) continue;
    throw Failure(raftctl::kUsage, libraft::http::in_quotes(text) + " contains a control character.");
  }
}

void read_variable(const char* name, std::string& value) {
  const char* const given = std::getenv(name);
  const std::string_view text = libraft::http::unwrapped(given == nullptr ? "" : given);
  if (!text.empty()) value = text;
}

Report act(const std::string& command, const Settings& settings) {
  const auto with_counterpart = [&command](const Failure& failure) {
    const auto found = kCounterparts.find(command);
    return found == kCounterparts.end() ? failure : Failure(failure.exit_code, failure.what() + ('\n' + found->second));
  };
  const Action action = (kPlacementActions.contains(command) ? kPlacementActions : kActions).at(command);
  try {
    return action(settings.cluster(), settings.arguments);
  } catch (const raftctl::NeedsGroup& failure) {
    throw with_counterpart(failure);
  } catch (const raftctl::NeedsHosts& failure) {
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
  declare(line, settings);
  if (argc > 1 && std::string_view(argv[1]) == "__complete") return complete(line, settings, {argv + 2, argv + argc});
  const std::vector<std::string_view> known{"RAFTCTL_ENDPOINTS", "RAFTCTL_CACERT", "RAFTCTL_CERT", "RAFTCTL_KEY"};
  for (const std::string& sentence : libraft::http::unknown_variables(known, {"RAFTCTL_"})) {
    write_text(stderr, fmt::format("Warning: {}\n", sentence));
  }
  if (const auto end = line.parse(argc, argv)) {
    if (*end == raftctl::kDone || !asks_for_json({argv + 1, argv + argc})) return *end;
    settings.output = "json";
    return print_report(report_of(Failure(raftctl::kUsage, line.mistake())), settings);
  }
  const bool saves = line.chosen() == "backup" || line.chosen() == "save-set-aside";
  if (saves && raftctl::is_standard_output(settings.arguments.file)) settings.report_stream = stderr;
  const bool is_of_placement = kPlacementActions.contains(line.chosen());
  if (is_of_placement) trim_hosts(settings.arguments);
  escape_names(settings.arguments);
  if (settings.group && line.chosen() == "groups") {
    throw Failure(raftctl::kUsage, "'groups' shows all groups. For one of them, use 'status' with --group.");
  }
  if (settings.arguments.is_watching) return watch(settings);
  if (settings.group && is_of_placement) {
    throw Failure(raftctl::kUsage, fmt::format("'{}' takes no --group. See its --help.", line.chosen()));
  }
  return print_report(act(line.chosen(), settings), settings);
}

}  // namespace

int main(int argc, char** argv) {
  Settings settings;
  try {
    return run(argc, argv, settings);
  } catch (const Failure& failure) {
    return print_failure(failure, settings);
  } catch (const std::exception& error) {
    return print_failure(Failure(raftctl::kNotDone, error.what()), settings);
  }
}
