// raftctl accept-loss and forget-clients: the commands that give a guarantee up, so that the cluster can go on.
#include "commands.hpp"
#include "output.hpp"
#include "survey.hpp"

#include <fmt/format.h>

namespace raftctl {

Report accept_loss(const Cluster& cluster, const Arguments& given) {
  std::vector<Process> members = processes_of(cluster);
  std::erase_if(members, [](const Process& member) { return member.status.is_null(); });
  if (members.empty()) throw Failure(kNotDone, "No member answers at its URL.");
  std::string facts;
  for (const Process& member : members) {
    for (const json::Value& voter : list_in(member.status, "awaitedVoters")) {
      const std::uint64_t groups = number_in(voter, "groups");
      facts += fmt::format("{} waits for the log of {}{}.\n", member.id, text_in(voter, "id"),
                           groups == 0 ? "" : " in " + counted(groups, "group"));
    }
  }
  // A node under repair names no voter, but may still hold up the repair of another one.
  if (facts.empty()) facts = "No member names a voter that it waits for.\n";
  confirm(given, facts +
                     "Members that have found a torn write go on without the voters that are down. An acknowledged "
                     "write that only those have is lost. If you can, start them instead.");
  std::string text = facts;
  bool is_done = true;
  for (const auto& [id, url, status] : members) {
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

Report forget_clients(const Cluster& cluster, const Arguments& given) {
  const Node contact = checked_survey(cluster).contact;
  confirm(given,
          "If an expired client then repeats an old request, the request is executed again. Stop such clients first.");
  Change request;
  request.path = "/raft/forget-clients";
  const Answer answer = cluster.renewed().change(request, contact);
  return {fmt::format("The cluster has forgotten the clients that expired before entry {}.\n"
                      "If one of them repeats an old request, the request is executed again.\n",
                      number_in(content_of(answer, ""), "index")),
          answer.body};
}

}  // namespace raftctl
