#include "explorer/scenario.hpp"

#include "checks/invariant_names.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <string>

namespace libraft::testkit::explore {

namespace {

std::string text(std::uint64_t number) {
  return std::to_string(number);
}
std::string text(LogId id) {
  return fmt::format("({} t{})", id.index.value, id.term.value);
}

/// "t1 t1:1 t2:joint": terms, with the number of the command or the kind of configuration where there is one.
std::string text(PackedLog log) {
  std::string result;
  for (std::size_t index = 1; index <= log.size(); ++index) {
    result += (index == 1 ? "t" : " t") + text(log.term_at(index));
    if (log.is_configuration(index)) {
      constexpr const char* kNames[] = {":goal", ":joint", ":changed"};
      result += kNames[(log.at(index) & 0xf) - PackedLog::kGoal];
    } else if (const std::uint64_t command = log.at(index) & 0xfu; command != 0) {
      result += fmt::format(":{}", command);
    }
  }
  return result.empty() ? "empty" : result;
}

std::string text(const Entries& entries) {
  PackedLog log;
  for (const Entry& entry : entries) log.append(packed(entry));
  return text(log);
}

struct DescribeBody {
  std::string operator()(const PreVote& body) const { return "PreVote last " + text(body.last); }
  std::string operator()(const PreVoteReply& body) const {
    return std::string("PreVoteReply for term ") + text(body.proposed.value) + (body.granted ? " granted" : " refused");
  }
  std::string operator()(const RequestVote& body) const { return "RequestVote last " + text(body.last); }
  std::string operator()(const RequestVoteReply& body) const {
    return body.granted ? "RequestVoteReply granted" : "RequestVoteReply refused";
  }
  std::string operator()(const AppendEntries& body) const {
    return "AppendEntries after " + text(body.previous) + " entries " + text(body.entries) + " commit " +
           text(body.commit.value);
  }
  std::string operator()(const AppendEntriesReply& body) const {
    if (body.accepted) return "AppendEntriesReply match " + text(body.match.value);
    return "AppendEntriesReply refuses " + text(body.rejected.value) + " hint " + text(body.hint);
  }
  std::string operator()(const InstallSnapshot& body) const { return "InstallSnapshot " + text(body.meta.last); }
  std::string operator()(const InstallSnapshotReply& body) const { return "InstallSnapshotReply " + text(body.last); }
  std::string operator()(const TimeoutNow&) const { return "TimeoutNow"; }
  std::string operator()(const TimeoutNowReply&) const { return "TimeoutNowReply"; }
  std::string operator()(const ReadIndex&) const { return "ReadIndex"; }
  std::string operator()(const ReadIndexReply& body) const { return "ReadIndexReply " + text(body.index.value); }
  std::string operator()(const ProbeRequest&) const { return "ProbeRequest"; }
  std::string operator()(const ProbeReply&) const { return "ProbeReply"; }
  std::string operator()(const RpcRequest&) const { return "RpcRequest"; }
  std::string operator()(const RpcReply&) const { return "RpcReply"; }
};

std::string text(const rpc::Rpc& rpc) {
  constexpr std::array kHoldings = {"lacks", "has", "damaged", "compacted"};
  if (const auto* wanted = std::get_if<rpc::EntriesWanted>(&rpc.body)) {
    return (wanted->range.first > wanted->range.last ? "Announcement " : "EntriesWanted ") + text(wanted->anchor);
  }
  if (const auto* offer = std::get_if<rpc::EntriesOffer>(&rpc.body)) {
    return fmt::format("EntriesOffer {} entries {}", kHoldings.at(static_cast<std::size_t>(offer->holding)),
                       text(offer->entries));
  }
  return std::holds_alternative<rpc::Handshake>(rpc.body) ? "Handshake" : "Declined";
}

std::string name_of(Role role) {
  switch (role) {
    case Role::follower:
      return "follower";
    case Role::pre_candidate:
      return "pre-candidate";
    case Role::candidate:
      return "candidate";
    case Role::leader:
      return "leader";
  }
  return {};
}

std::string text(const Catalogue& catalogue, const Move& move) {
  const std::string node = "node " + text(move.node);
  switch (move.what) {
    case Happening::deliver:
      return node + " gets " + describe(catalogue.message(static_cast<MessageKey>(move.argument)).message);
    case Happening::deliver_late:
      return node + " gets, long after it heard the leader, " +
             describe(catalogue.message(static_cast<MessageKey>(move.argument)).message);
    case Happening::election_timeout:
      return node + " times out";
    case Happening::heartbeat_due:
      return node + " sends heartbeats, or misses one";
    case Happening::quorum_lost:
      return node + " hears of no quorum";
    case Happening::propose:
      return node + " is given command " + text(move.argument);
    case Happening::read:
      return node + " is asked for a read";
    case Happening::change_members:
      return node + " is asked to change the members";
    case Happening::write_completes:
      return node + "'s oldest write completes";
    case Happening::lose_entries:
      return node + " crashes and restarts, and has lost all entries after " + text(move.argument);
    case Happening::crash:
      return node + " crashes and restarts, with " + text(move.argument) + " parts of its oldest write done";
    case Happening::connection_lost:
      return node + " loses the connection to node " + text(move.argument);
    case Happening::tear:
      return node + " restarts after a torn write, which took " +
             (move.argument == kUndoTruncation ? "its last truncation" : "all entries after " + text(move.argument));
    case Happening::damage:
      return node + " restarts, and cannot read entry " + text(move.argument);
    case Happening::back_up:
      return node + "'s disk is copied";
    case Happening::roll_back:
      return node + " restarts from the copy of its disk";
    case Happening::end_round:
      return node + " ends a round of its repair";
    case Happening::repeat:
      return node + " repeats the requests of its repair";
  }
  return {};
}

std::string text(const NodeView& node) {
  return "node " + text(node.id) + ": " + name_of(node.role) + " of term " + text(node.term) + ", log " +
         text(node.log) + ", commit " + text(node.commit) + "; durable: term " + text(node.disk_term) + ", vote " +
         (node.disk_vote == 0 ? "none" : text(node.disk_vote)) + ", log " + text(node.disk) +
         (node.suspects_loss ? "; suspects a loss" : "") + (node.is_repairing ? "; under repair" : "") +
         (node.is_quiescent ? "; quiescent" : "") + "\n";
}

}  // namespace

std::string describe(const Message& message) {
  const std::uint64_t from = std::max(message.route.from.value, message.route.from_incarnation.value);
  return (core::is_rpc(message.body) ? text(codec::unpack(message).rpc) : std::visit(DescribeBody{}, message.body)) +
         " (" + text(from) + "->" + text(message.route.to.value) + " term " + text(term_of(message.body).value) + ")";
}

std::string scenario(const Catalogue& catalogue, const Violation& violation) {
  std::string result = "start\n";
  if (catalogue.shape().has_twin) {
    result += "       node " + text(catalogue.shape().size()) + " is a second incarnation of node 1\n";
  }
  for (std::size_t i = 0; i < catalogue.shape().size(); ++i) {
    result += "       " + text(catalogue.view(violation.start.nodes[i]));
  }
  std::size_t number = 0;
  for (const PathStep& step : violation.path) {
    std::string label = text(++number) + ". ";
    label.resize(7, ' ');
    result += label + text(catalogue, step.move) + "\n";
    result += "       " + text(catalogue.view(step.after.nodes[step.move.node - 1u]));
    for (std::size_t i = 0; i < step.after.in_flight; ++i) {
      result += "       under way: " + describe(catalogue.message(step.after.messages[i]).message) + "\n";
    }
  }
  return result + "broken: " + with_invariant_name(violation.rule) + "\n";
}

}  // namespace libraft::testkit::explore
