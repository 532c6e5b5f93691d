// raftctl accept-loss: lets nodes or hosts stop waiting for absent voters after a torn write.
#include "commands.hpp"
#include "hosts.hpp"
#include "output.hpp"
#include "survey.hpp"

#include <fmt/format.h>

#include <map>

namespace raftctl {
namespace {

/// Returns a line for each voter that the status of a node or the summary of a host names as awaited.
std::string awaited_lines(const std::string& id, const json::Value& page) {
  const json::Value* const voters = page.find("awaitedVoters");
  if (voters == nullptr || voters->array() == nullptr) return {};
  std::string lines;
  for (const json::Value& voter : *voters->array()) {
    const std::uint64_t groups = number_in(voter, "groups");
    lines += fmt::format("{} waits for the log of {}{}.\n", id, text_in(voter, "id"),
                         groups == 0 ? "" : " in " + counted(groups, "group"));
  }
  return lines;
}

}  // namespace

Report accept_loss(const Cluster& cluster, const Arguments& given) {
  std::map<std::string, std::string> urls;  // of those that answer, by their ids
  std::string facts;
  const std::vector<HostView> hosts = hosts_for_all_groups(cluster);
  for (const HostView& host : hosts) {
    if (!host.answers()) continue;
    urls[host.id] = host.url;
    facts += awaited_lines(host.id, host.summary);
  }
  for (const Sighting& seen : hosts.empty() ? checked_survey(cluster).members : std::vector<Sighting>()) {
    if (!seen.node) continue;
    urls[seen.member.id] = seen.node->url;
    facts += awaited_lines(seen.member.id, seen.node->status);
  }
  if (urls.empty()) throw Failure(kNotDone, "No member answers at its URL.");
  // A node under repair names no voter, but may still hold up the repair of another one.
  if (facts.empty()) facts = "No member names a voter that it waits for.\n";
  confirm(given, facts +
                     "Members that have found a torn write go on without the voters that are down. An acknowledged "
                     "write that only those have is lost. If you can, start them instead.");
  std::string text = facts;
  bool is_done = true;
  for (const auto& [id, url] : urls) {
    try {
      (void)content_of(cluster.renewed().send(url, "POST", "/raft/accept-loss"), url);
      text += fmt::format("{} accepts the possible loss.\n", id);
    } catch (const Failure& failure) {
      text += fmt::format("{}: {}\n", id, failure.what());
      is_done = false;
    }
  }
  if (!is_done) throw Failure(kUnknown, text + "Repeat the command.");
  return {text + "A member that waits votes again after ten election timeouts with a quorum.\n", R"({"ok":true})"};
}

}  // namespace raftctl
