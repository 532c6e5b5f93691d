// Received messages, and how the receiver must handle them.
#include "specification/specification.hpp"

#include <libraft/codec.hpp>

#include <algorithm>

namespace libraft::testkit {
namespace {

// No cluster reaches such terms, so a node may ignore a message with one.
constexpr Term kTermMax{std::uint64_t{1} << 40};

/// Entries of a leader follow `previous`, and their terms never fall (§3.5). Configurations can be read.
bool is_contiguous(const AppendEntries& append) {
  LogId last = append.previous;
  for (const Entry& entry : append.entries) {
    if (entry.id.index != next(last.index) || entry.id.term < last.term || entry.id.term > append.term) return false;
    if (entry.kind == EntryKind::configuration && !decode_configuration(entry.data)) return false;
    last = entry.id;
  }
  return append.previous.term <= append.term;
}

bool makes_sense(const Message& message, NodeId self) {
  const auto* append = std::get_if<AppendEntries>(&message.body);
  return message.route.from != self && message.route.from != NodeId{} && term_of(message.body) < kTermMax &&
         (term_of(message.body) != Term{} || !is_request(message.body) ||
          std::holds_alternative<ProbeRequest>(message.body)) &&
         (append == nullptr || is_contiguous(*append));
}

}  // namespace

void Specification::take(const CoreStep& step, const MessageReceived& received) {
  const Message& message = received.message;
  if (core::is_rpc(message.body) || is_misdirected(message)) return;
  turn_.is_foreign = is_foreign(message);
  if (turn_.is_foreign) return;
  if (is_request(message.body)) turn_.request = &message;
  if (step.after.awaits_cluster || makes_sense(message, self_.node)) learn_of_cluster(message);
  if (step.effects.refused) {
    turn_.is_ignorable = true;
    if (step.after.term == now_.term) return;  // as if the message was lost
  }
  if (!makes_sense(message, self_.node)) {
    turn_.is_ignorable = true;
    if (step.after.term == now_.term) return;
  }
  // A PreVote and a ProbeReply change nothing. A PreVoteReply and a RequestVote have rules of their own.
  if (!std::holds_alternative<PreVote>(message.body) && !std::holds_alternative<PreVoteReply>(message.body) &&
      !std::holds_alternative<RequestVote>(message.body) && !std::holds_alternative<ProbeReply>(message.body)) {
    update_term(term_of(message.body));
  }
  std::visit([&](const auto& body) { receive(step, message.route, body); }, message.body);
  const bool leads =
      std::holds_alternative<AppendEntries>(message.body) || std::holds_alternative<InstallSnapshot>(message.body);
  if (!leads || leader_ != message.route.from || term_of(message.body) != term_) return;
  leader_route_ = message.route;
  leader_route_.founder = founder_named(message);
}

/// A node grants a pre-vote if it would vote and has not heard from a leader recently (§9.6). It does not matter who is
/// a member in its own configuration (§4.1).
void Specification::receive(const CoreStep& step, const Routing& route, const PreVote& asked) {
  loss_.show(members(), {route.from, route.from_incarnation}, Term{asked.term.value - 1}, asked.last);
  turn_.removed = removal_of({route.from, route.from_incarnation}, asked.term, asked.last);
  const bool could_vote = asked.term > term_ || (asked.term == term_ && (!vote_ || vote_ == route.from));
  if (!could_vote || asked.last < log_.last() || role_ == Role::leader || is_behind_tombstone(step, asked.last)) return;
  if (asked.last < loss_.loss().last || (awaits_cluster() && asked.last == LogId{})) return;
  const bool is_free = asked.term == term_ || leader_;
  turn_.grant = is_free ? Verdict::free : Verdict::yes;
  // A pre-vote promises nothing (§9.6), so a node may give its own up for one that it can grant.
  if (role_ == Role::pre_candidate && step.after.role == Role::follower) role_ = Role::follower;
}

void Specification::receive(const CoreStep& step, const Routing& route, const PreVoteReply& reply) {
  if (!awaits_cluster()) update_term(reply.term);
  const bool is_current = reply.proposed == Term{turn_.hard_state.term.value + 1};
  const bool is_asking = now_.role == Role::pre_candidate && is_current;
  if (reply.removed && retire(step, is_asking ? Verdict::yes : Verdict::no)) return;
  if (role_ != Role::pre_candidate || !is_current) return;
  if (reply.granted) loss_.show(members(), {route.from, route.from_incarnation}, reply.term, log_.last());
  candidacy_.pre_votes.add({route.from, route.from_incarnation}, reply.granted && is_vote_of_cluster(route));
  conclude_pre_vote(step);
}

/// A node votes once in a term, for a log that is at least as new as its own (§3.4, §3.6.1). A node that has heard from
/// a leader recently may refuse and keep its term (§4.2.3), unless that leader asked for the election (§3.10).
void Specification::receive(const CoreStep& step, const Routing& route, const RequestVote& asked) {
  turn_.removed = removal_of({route.from, route.from_incarnation}, asked.term, asked.last);
  const NodeDisk candidate{route.from, route.from_incarnation};
  loss_.show(members(), candidate, asked.term, asked.last);
  if (awaits_cluster() && asked.last == LogId{}) return;  // it would found a second cluster
  const bool is_disruptive = leader_ && !asked.leadership_transfer;
  if (asked.term < term_ || (asked.term > term_ && is_disruptive && step.after.term == term_)) return;
  const bool is_same_term = asked.term == term_;
  update_term(asked.term);
  // The vote is for one incarnation. The disk does not tell for which.
  if ((vote_ && voted_for_ != candidate) || route.from == self_.node) return;
  if (asked.last < log_.last() || !loss_.may_trust(asked.last) || is_behind_tombstone(step, asked.last)) return;
  const bool is_free = (is_disruptive && is_same_term) || !loss_.must_trust(asked.last);
  turn_.grant = is_free ? Verdict::free : Verdict::yes;
  if (is_free && step.after.vote != route.from) return;
  vote_ = route.from;
  voted_for_ = candidate;
  if (role_ == Role::pre_candidate) role_ = Role::follower;  // and waits for another timeout
}

void Specification::receive(const CoreStep& step, const Routing& route, const RequestVoteReply& reply) {
  const bool is_current = role_ == Role::candidate && reply.term == term_;
  // A reply with another term does not tell which election it is for.
  const Verdict is_asking = is_current ? Verdict::yes : now_.role == Role::candidate ? Verdict::free : Verdict::no;
  if (reply.removed && retire(step, is_asking)) return;
  if (!is_current) return;
  if (reply.granted) loss_.show(members(), {route.from, route.from_incarnation}, term_, log_.last());
  candidacy_.votes.add({route.from, route.from_incarnation}, reply.granted && is_vote_of_cluster(route));
}

/// The sender leads the term of the message. Returns false if another node is known to lead it.
bool Specification::follow(NodeId leader) {
  if (role_ == Role::leader || (leader_ && leader_ != leader)) {
    turn_.is_ignorable = true;
    return false;
  }
  role_ = Role::follower;
  leader_ = leader;
  is_told_removed_ = false;  // leaders send only to members
  return true;
}

/// An append is accepted if the logs agree at `previous` (§3.5). Compacted entries are committed, so they agree.
void Specification::receive(const CoreStep& step, const Routing& route, const AppendEntries& append) {
  if (append.term < term_ || !follow(route.from)) return;
  loss_.hear(append);
  if (append.previous.index >= log_.start().index && !log_.has(append.previous)) return;
  turn_.accepts = true;
  merge(append);
  const LogIndex end{append.previous.index.value + append.entries.size()};
  commit_ = std::max(commit_, std::min(append.commit, end));
  // The leader has the acknowledgement of the append before this one, so a reply would tell it nothing.
  const std::pair round(append.term, append.read_sequence);
  turn_.is_reply_needless = step.omits_replies && append.entries.empty() && acknowledged_round_ == round &&
                            append.commit == log_.last().index;
  acknowledged_round_ = append.entries.empty() ? std::nullopt : std::optional(round);
}

/// Entries that agree stay. The log is truncated at the first conflict, and the other entries are appended (§3.5).
void Specification::merge(const AppendEntries& append) {
  for (const Entry& entry : append.entries) {
    const LogIndex index = entry.id.index;
    if (index <= log_.start().index || log_.has(entry.id)) continue;
    if (index <= log_.last().index) {
      must(index > commit_, "an append contradicts entry {}, which is committed (§3.6)", index.value);
      log_.cut(index);
      disk_.cut(index);
      members_.cut(index);
      turn_.cut = index;
    }
    log_.append(entry.id.term);
    if (entry.kind == EntryKind::configuration) members_.append({entry.id, *decode_configuration(entry.data)});
    ++turn_.appended;
  }
  turn_.entries = append.entries.view();
}

void Specification::receive(const CoreStep&, const Routing& route, const AppendEntriesReply& reply) {
  Disk* const disk = reply.term == term_ ? know_disk({route.from, route.from_incarnation}) : nullptr;
  if (disk == nullptr) return;
  disk->read_acknowledged = std::max(disk->read_acknowledged, reply.read_sequence);
  // A follower does not count while it is too old for the log.
  const std::uint32_t newest_version = reply.announcement.value_or(Announcement{}).versions.newest.cluster;
  const bool counts = reply.accepted && newest_version >= members().versions.cluster;
  if (!counts) leadership_.followers.at(route.from).sent = {};
  if (counts && reply.read_sequence >= disk->first_sequence) match(*disk, reply.match);
}

/// Returns what this leader knows of a disk that answered it. Returns nullptr if its node is no member.
Specification::Disk* Specification::know_disk(const NodeDisk& sender) {
  const auto follower = leadership_.followers.find(sender.node);
  if (role_ != Role::leader || follower == leadership_.followers.end()) return nullptr;
  if (knows_other_disk(sender)) {  // the leader may begin anew
    follower->second.is_saturated = false;
    follower->second.sent = {};
  }
  return &follower->second.disks[sender.disk];
}

void Specification::match(Disk& disk, LogIndex index) {
  if (index <= disk.match || index > log_.last().index) return;
  disk.match = index;
  disk.matched_before = leadership_.read_sequence;
  is_commit_late_ = false;
}

/// Parts of a snapshot are stored in order, a few at a time, and only for one snapshot (figure 5.3).
void Specification::receive(const CoreStep& step, const Routing& route, const InstallSnapshot& chunk) {
  if (chunk.term < term_ || !follow(route.from)) return;
  know_committed(step, chunk.meta.last);
  is_offered_ = true;
  const auto& store = step.effects.snapshot_store;
  if (!store) return;
  turn_.is_stored = true;
  const bool is_storing = receiving_ && !receiving_->routes.empty();
  const bool goes_on = receiving_ && receiving_->meta == chunk.meta && receiving_->received == chunk.offset;
  must(store->chunk.meta == chunk.meta && store->chunk.offset == chunk.offset && is_same(store->chunk.data, chunk.data),
       "another chunk is stored than the one that came (figure 5.3)");
  must(!is_storing || (goes_on && !receiving_->has_failed),
       "a chunk at {} is stored that does not continue those being stored (figure 5.3)", chunk.offset);
  must(chunk.offset == 0 || goes_on, "a chunk at {} is stored out of its order (figure 5.3)", chunk.offset);
  if (!goes_on) receiving_ = Receiving{chunk.meta, {}, 0, 0, {}, false};
  receiving_->term = chunk.term;
  receiving_->received += chunk.data.size();
  receiving_->routes.push_back(turn_.request->route);
  must(receiving_->routes.size() <= options_.snapshot_chunks_in_flight_max, "{} chunks are stored at a time",
       receiving_->routes.size());
}

/// A snapshot covers only committed entries. So the same entries in the log are committed, and the node may use that.
void Specification::know_committed(const CoreStep& step, LogId last) {
  if (log_.has(last) && step.after.commit == last.index) commit_ = std::max(commit_, last.index);
}

void Specification::receive(const CoreStep&, const Routing& route, const InstallSnapshotReply& reply) {
  Disk* const disk = reply.term == term_ ? know_disk({route.from, route.from_incarnation}) : nullptr;
  if (disk != nullptr && reply.installed) match(*disk, reply.last.index);
}

/// The leader hands over: campaign without a pre-vote (§3.10). A node may apply its log first.
void Specification::receive(const CoreStep& step, const Routing&, const TimeoutNow& request) {
  if (request.term < term_) return;
  asked_to_take_over_ = term_;
  if (step.after.term != term_ || (role_ != Role::candidate && applied_ >= log_.last().index)) take_over(step);
}

void Specification::take_over(const CoreStep& step) {
  const Health& health = step.after.health;
  if (role_ == Role::leader || !may_campaign() || is_stuck(health) || health.is_stopping) return;
  campaign();
  candidacy_.is_transfer = true;
}

void Specification::receive(const CoreStep&, const Routing&, const TimeoutNowReply&) {}

}  // namespace libraft::testkit
