// The commands for the placement of a cluster of hosts. Each operation is safe to repeat, so they ask until it is done.
#include "commands.hpp"
#include "hosts.hpp"
#include "output.hpp"
#include "placement/group_list.hpp"

#include <libraft/http/typed_input.hpp>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <filesystem>
#include <set>
#include <utility>

namespace raftctl {
namespace {

using libraft::GroupId;
using libraft::placement::group_list_text;

struct Operation {
  std::string name;  ///< the end of its path
  std::vector<std::pair<const char*, std::string>> texts = {};
  std::uint64_t replicas = 0;
  bool replaces = false;

  [[nodiscard]] std::string body() const {
    json::Writer out;
    out.begin_object();
    for (const auto& [field, value] : texts) out.member(field, value);
    if (replicas != 0) out.member("replicas", replicas);
    if (replaces) out.member("replace", true);
    std::optional<std::string> text = out.end_object().take();
    if (!text) throw Failure(kUsage, "An argument is not valid UTF-8.");
    return *std::move(text);
  }
};

/// Returns the hosts that may carry an operation out.
std::vector<HostView> hosts_of(const Cluster& cluster) {
  const Hosts found = find_hosts(cluster);
  write_text(stderr, remarks_on_strangers(found));
  std::vector<HostView> hosts = hosts_to_ask(cluster, found);
  // Among strangers, the next host may have the other placement, which the user has not meant.
  const auto has_stranger = [](const HostView& host) { return !text_in(host.summary, "rival").empty(); };
  if (std::any_of(hosts.begin(), hosts.end(), has_stranger)) {
    hosts.erase(hosts.begin() + 1, hosts.end());
    write_text(stderr, fmt::format("This command concerns the placement of host {}.\n", hosts.front().id));
  }
  return hosts;
}

/// Returns the answer of the host that has completed the operation. Only the first host can read a backup.
Answer carry_out(const Cluster& cluster, const Operation& operation, const std::vector<HostView>& hosts) {
  const std::string body = operation.body();
  const bool is_restore = operation.name.ends_with("restore");
  Watch watch(cluster.renewed(), [&hosts](const Cluster& patient) { return works_of_hosts(patient, hosts); });
  std::set<std::string> seen;
  std::string state;
  bool may_have_begun = false;
  bool has_begun = false;  // then a repeat must not undo a cancellation between two requests
  std::size_t turn = 0;
  do {
    const std::string& url = hosts[turn].url;
    // The host must name what it waits for before the time is up here.
    const std::string path =
        fmt::format("/raft/placement/{}?waitMs={}&begun={}", operation.name, cluster.timeout().count() / 2, has_begun);
    const Answer answer = cluster.send_while([&watch] { return watch.is_advancing(); }, {url}, path, body);
    const bool is_not_local = turn != 0 && error_word_in(answer) == "not_local";
    if (is_worth_repeating(answer) || is_not_local) {
      may_have_begun = may_have_begun || (answer.was_sent && !is_not_local);
      if (seen.empty() && !is_not_local) state = why_refused(answer, url);
      turn = is_restore ? 0 : (turn + 1) % hosts.size();
      continue;
    }
    const json::Value content = content_of(answer, url);
    if (answer.status == 200) return answer;
    state = text_in(content, "waiting");
    has_begun = has_begun || is_set_in(content, "begun");
    may_have_begun = true;
    if (!seen.insert(state).second) continue;
    write_text(stderr, state + '\n');
    watch.renew();
  } while (watch.pause());
  if (!may_have_begun || operation.name.starts_with("plan-")) throw Failure(kNotDone, state);
  throw Failure(kUnknown, state +
                              (is_restore ? " The host goes on; see 'raftctl placement'." : " The cluster goes on.") +
                              " Repeat the command to wait longer.");
}

Report report_of_moves(const Answer& answer) {
  const json::Value plan = content_of(answer, "");
  std::vector<std::array<std::string, 4>> rows{{"FROM", "TO", "REPLICAS", "GROUPS"}};
  for (const json::Value& moves : list_in(plan, "moves")) {
    const auto host = [&moves](const char* name) { return moves.find(name) == nullptr ? "-" : text_in(moves, name); };
    rows.push_back({host("from"), host("to"), std::to_string(number_in(moves, "count")), text_in(moves, "groups")});
  }
  return {(rows.size() == 1 ? "No replica would move.\n" : table(rows) + '\n') + "Nothing was changed.\n", answer.body};
}

/// A host that does not answer may start later. A host can have several names, so only numbers are compared.
void require_named_host(const Cluster& cluster, const Arguments& given) {
  std::string url(libraft::http::unwrapped(given.url));
  if (url.find("://") == std::string::npos) url.insert(0, "http://");
  const HostView host = look_at_hosts(cluster.renewed(), {url}, 0).front();
  const auto is_number = [](const std::string& id) { return id.find_first_not_of("0123456789") == std::string::npos; };
  std::string id(libraft::http::unwrapped(given.new_node));
  if (id == host.id || !is_number(id) || !is_number(host.id)) return;
  id.erase(0, id.find_first_not_of('0'));
  if (!id.empty()) require_id(host, id);
}

/// In a question, the groups "1,234" must not look like one number.
std::string spaced_list(const std::vector<GroupId>& groups) {
  return fmt::format("{}", fmt::join(libraft::http::split_list(group_list_text(groups)), ", "));
}

Report success(const std::string& sentence) {
  return {sentence + '\n', R"({"ok":true})"};
}

}  // namespace

Report show_placement(const Cluster& cluster, const Arguments& /*given*/) {
  const Hosts hosts = find_hosts(cluster);
  std::string remarks = remarks_on_strangers(hosts) + remarks_on_set_aside(hosts);
  const std::string url = hosts_to_ask(cluster, hosts).front().url;
  const Answer answer = cluster.renewed().send(url, "GET", "/raft/placement");
  const json::Value placement = content_of(answer, url);
  if (list_in(placement, "hosts").empty()) return {"This host knows no placement yet.\n" + remarks, answer.body};
  std::vector<std::array<std::string, 5>> rows{{"HOST", "STATE", "REPLICAS", "ZONE", "URL"}};
  for (const json::Value& host : list_in(placement, "hosts")) {
    const std::string id = text_in(host, "id");
    std::string state = is_set_in(host, "draining") ? "draining" : is_set_in(host, "joined") ? "active" : "joining";
    if (is_set_in(host, "maintenance")) state = state == "active" ? "maintenance" : state.append(", maintenance");
    if (is_set_in(host, "dead"))
      remarks += fmt::format(
          "Host {} was silent for `replace_after`. It gets its share back when it has run for as long.\n", id);
    if (!text_in(host, "problem").empty())
      remarks += fmt::format("Host {} is held up: {}.\n", id, text_in(host, "problem"));
    const auto is_silent = [&id](const HostView& view) { return view.id == id && !view.answers(); };
    if (std::any_of(hosts.present.begin(), hosts.present.end(), is_silent)) {
      state = state == "active" ? "silent" : state.append(", silent");
      remarks += fmt::format("Host {} does not answer. See 'raftctl groups'.\n", id);
    }
    rows.push_back(
        {id, state, std::to_string(number_in(host, "replicas")), text_in(host, "zone"), text_in(host, "raftUrl")});
  }
  const auto has = [&hosts](std::string_view field) {
    const auto has_it = [field](const HostView& view) { return view.summary.find(field) != nullptr; };
    return std::any_of(hosts.present.begin(), hosts.present.end(), has_it);
  };
  if (has("placementVoters") && !has("placementLeader"))
    remarks += "The placement group has no leader. So this may be out of date, and all operations wait.\n";
  std::string text = table(rows) + '\n';
  for (const char* const state : {"running", "waiting", "moving"}) {
    if (!text_in(placement, state).empty()) text += fmt::format("Groups {}: {}\n", state, text_in(placement, state));
  }
  if (is_set_in(placement, "rebalancing")) text += "A rebalance is under way.\n";
  Works works;
  add_works(works, placement);
  json::Writer unused;  // the page has the same numbers
  return {text + report_works(works, unused) + remarks, answer.body};
}

Report create_groups(const Cluster& cluster, const Arguments& given) {
  const std::vector<GroupId> groups = typed_groups(given.groups);
  carry_out(cluster, {"create-groups", {{"groups", group_list_text(groups)}}, given.replicas}, hosts_of(cluster));
  return success(fmt::format("These groups run: {}.", group_list_text(groups)));
}

Report delete_groups(const Cluster& cluster, const Arguments& given) {
  const std::vector<GroupId> doomed = typed_groups(given.groups);
  const std::string groups = group_list_text(doomed);
  const std::vector<HostView> hosts = hosts_of(cluster);
  confirm(given, fmt::format("This deletes the data of {} on all hosts, for good: {}\n"
                             "To take groups back to a backup, use 'raftctl restore --replace' instead.",
                             counted(doomed.size(), "group"), spaced_list(doomed)));
  carry_out(cluster, {"delete-groups", {{"groups", groups}}}, hosts);
  return success(fmt::format("The cluster no longer has any of the groups {}.", groups));
}

Report move_replica(const Cluster& cluster, const Arguments& given) {
  const std::string group = group_list_text(typed_groups(given.groups));
  carry_out(cluster, {"move", {{"groups", group}, {"from", given.node}, {"to", given.new_node}}}, hosts_of(cluster));
  return success(fmt::format("Group {} is on host {} now, and not on host {}.", group, given.new_node, given.node));
}

Report add_host(const Cluster& cluster, const Arguments& given) {
  std::vector<HostView> hosts = hosts_of(cluster);
  require_named_host(cluster, given);
  std::stable_partition(hosts.begin(), hosts.end(), [&](const HostView& host) { return host.id != given.new_node; });
  carry_out(cluster, {"add-host", {{"id", given.new_node}, {"raftUrl", given.url}}}, hosts);
  return success(fmt::format("Host {} is in the cluster. 'raftctl rebalance' gives it its share.", given.new_node));
}

Report remove_host(const Cluster& cluster, const Arguments& given) {
  if (given.is_dry_run)
    return report_of_moves(carry_out(cluster, {"plan-remove-host", {{"id", given.node}}}, hosts_of(cluster)));
  carry_out(cluster, {"remove-host", {{"id", given.node}}}, hosts_of(cluster));
  return success(
      fmt::format("Host {} is no longer in the cluster. Its log says whether you may delete its folder.", given.node));
}

Report rebalance(const Cluster& cluster, const Arguments& given) {
  if (given.is_dry_run) return report_of_moves(carry_out(cluster, {"plan-rebalance"}, hosts_of(cluster)));
  carry_out(cluster, {"rebalance"}, hosts_of(cluster));
  return success("The replicas and the leaders are spread over the hosts that are up.");
}

Report set_replicas(const Cluster& cluster, const Arguments& given) {
  std::string groups = means_all(given.groups) ? "" : group_list_text(typed_groups(given.groups));
  const std::vector<HostView> hosts = hosts_of(cluster);
  if (groups.empty()) groups = text_in(placement_of(cluster, hosts.front().url), "running");
  if (groups.empty()) throw Failure(kNotDone, fmt::format("Host {} knows no group that runs.", hosts.front().id));
  const std::vector<GroupId> named = typed_groups(groups);
  const json::Value placement = placement_of(cluster, hosts.front().url);
  std::string losses;
  for (const json::Value& alike : list_in(placement, "voters")) {
    const std::uint64_t count = number_in(alike, "count");
    std::vector<GroupId> losing = groups_in(alike, "groups");
    std::erase_if(losing, [&named](GroupId id) { return !std::binary_search(named.begin(), named.end(), id); });
    if (count <= given.replicas || losing.empty()) continue;
    losses += fmt::format("{}This deletes {} of the {} copies of each of these groups: {}", losses.empty() ? "" : "\n",
                          count - given.replicas, count, spaced_list(losing));
  }
  if (!losses.empty()) confirm(given, losses);
  carry_out(cluster, {.name = "set-replicas", .texts = {{"groups", groups}}, .replicas = given.replicas}, hosts);
  return success(fmt::format("Each of these groups has {}: {}.", counted(given.replicas, "voter"), groups));
}

Report cancel_moves(const Cluster& cluster, const Arguments& /*given*/) {
  carry_out(cluster, {.name = "cancel-moves"}, hosts_of(cluster));
  return success("No rebalance and no removal of a host is under way. 'raftctl placement' shows the last moves.");
}

Report begin_maintenance(const Cluster& cluster, const Arguments& given) {
  carry_out(cluster, {.name = "begin-maintenance", .texts = {{"id", given.node}}}, hosts_of(cluster));
  return success(fmt::format("Host {} is in maintenance. Run 'raftctl wait' before you stop it.", given.node));
}

Report end_maintenance(const Cluster& cluster, const Arguments& given) {
  carry_out(cluster, {.name = "end-maintenance", .texts = {{"id", given.node}}}, hosts_of(cluster));
  return success(fmt::format("Host {} is not in maintenance.", given.node));
}

Report restore(const Cluster& cluster, const Arguments& given) {
  if (given.file.empty()) throw Failure(kUsage, "The name of the file is empty.");
  const std::string groups = given.chosen_groups ? group_list_text(typed_groups(*given.chosen_groups)) : "";
  if (given.replaces_groups && groups.empty()) throw Failure(kUsage, "--replace needs --groups.");
  const std::vector<HostView> hosts = hosts_of(cluster);
  std::error_code ignored;
  if (given.file == "-" || std::filesystem::is_fifo(given.file, ignored)) {
    throw Failure(kUsage, fmt::format("Hosts read no pipe. Save the backup in a file on host {}, and name that.",
                                      hosts.front().id));
  }
  Operation operation{given.is_dry_run ? "plan-restore" : "restore",
                      {{"file", std::filesystem::absolute(given.file).string()}},
                      given.replicas,
                      given.replaces_groups};
  if (!groups.empty()) operation.texts.emplace_back("groups", groups);
  if (!groups.empty() && !given.is_dry_run) {
    confirm(given,
            fmt::format("These groups will lack all writes since the backup, and their replicas are set aside: {}",
                        spaced_list(typed_groups(groups))));
  }
  const Answer answer = carry_out(cluster, operation, hosts);
  if (given.is_dry_run) {
    const json::Value plan = content_of(answer, "");
    const std::string replaced = text_in(plan, "replaced");
    return {fmt::format("The backup is verified. This would restore {} of these groups: {}.\n{}Nothing was changed.\n",
                        size_text(number_in(plan, "size")), text_in(plan, "groups"),
                        replaced.empty() ? "" : "These would lack all writes since the backup: " + replaced + ".\n"),
            answer.body};
  }
  if (!groups.empty()) return success(fmt::format("These groups run with the data of the backup: {}.", groups));
  return success("All groups of the backup run, and are spread over the hosts.");
}

}  // namespace raftctl
