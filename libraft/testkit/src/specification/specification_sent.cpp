// Sent messages: whether the node may send them, and whether they wait for the right writes.
#include "specification/specification.hpp"

#include <algorithm>

namespace libraft::testkit {

void Specification::judge_messages(const Effects& effects) {
  std::size_t replies = 0;
  for (const Outgoing& sent : effects.messages) {
    const MessageBody& body = sent.message.body;
    judge_route(sent.message);
    if (!is_request(body) && !std::holds_alternative<ReadIndexReply>(body)) {
      ++replies;
      must(is_reply_due(sent.message), "a reply to node {} answers nothing that came", sent.message.route.to.value);
    }
    judge_term(sent);
    std::visit([&](const auto& alternative) { judge_sent(sent, alternative); }, body);
  }
  const bool is_due = (turn_.request != nullptr && !turn_.is_stored) || turn_.chunk_route;
  must(!effects.snapshot_store || turn_.is_stored, "a chunk is stored that did not come now (figure 5.3)");
  must(replies == (is_due ? 1 : 0) || ((turn_.is_ignorable || turn_.is_reply_needless) && replies == 0),
       "{} replies leave, and must be {}", replies, is_due ? 1 : 0);
  for (const SendSnapshotChunk& chunk : effects.snapshot_sends) {
    must(has_led() && chunk.term == term_, "a snapshot is sent by a node that does not lead (figure 5.3)");
    // A state machine that is durable itself is captured for the transfer; see Core::send_snapshot.
    const bool is_captured = applies_durable_only_ && chunk.meta.last.index <= handed_out_ && log_.has(chunk.meta.last);
    must(chunk.meta.last <= disk_.snapshot() || is_captured,
         "a snapshot up to {} is sent that is not on disk (figure 5.3)", chunk.meta.last.index.value);
    must(leadership_.followers.count(chunk.to) > 0, "a snapshot is sent to node {}, which is no member",
         chunk.to.value);
    if (leadership_.followers.count(chunk.to) > 0) leadership_.followers[chunk.to].sent = {};
    judge_rests(chunk.after, disk_.of_term(), "the term");
  }
}

/// A message names the current term of its sender, which is durable (§3.3). A pre-vote only proposes a term (§9.6). The
/// reply to a TimeoutNow may name the term before the election that it causes (§3.10).
void Specification::judge_term(const Outgoing& sent) {
  const MessageBody& body = sent.message.body;
  if (std::holds_alternative<PreVote>(body) || std::holds_alternative<ProbeRequest>(body)) return;
  const Term term = term_of(body);
  const bool is_before = std::holds_alternative<TimeoutNowReply>(body) && turn_.request != nullptr &&
                         term == term_of(turn_.request->body) && term >= turn_.hard_state.term;
  must(term == term_ || is_before, "message {} of term {} leaves in term {} (§3.3)", body.index(), term.value,
       term_.value);
  judge_rests(sent.after, is_before && term == turn_.hard_state.term ? turn_.of_term : disk_.of_term(), "the term");
}

/// Checks that `write` is durable or that the message waits for it (§3.8). `what` names the data in the write.
void Specification::judge_rests(PersistId after, PersistId write, const char* what) {
  must(disk_.is_done(write) || after >= write, "a message waits for write {}, and {} is only in write {} (§3.8)",
       after.value, what, write.value);
}

void Specification::judge_route(const Message& message) {
  const Routing& route = message.route;
  // The driver fills in the cluster, the group and the incarnation of the sender.
  const bool names_itself = leadership_.is_founding && members().founder == Incarnation{};
  const Incarnation of_leader = names_itself ? self_.incarnation : members().founder;
  const Incarnation known = has_led() && is_request(message.body) ? of_leader : founder_;
  const Incarnation founder = std::holds_alternative<ProbeRequest>(message.body) ? Incarnation{} : known;
  // A leader may reply before it commits in the same step.
  const bool is_earlier = has_led() && !is_request(message.body) && route.founder == now_.founder;
  must(route.founder == founder || is_earlier, "a message has the bootstrap id {}, and must have {}",
       route.founder.value, founder.value);
  must(route.from == self_.node, "a message says that it comes from node {}", route.from.value);
  must(route.to != self_.node && route.to != NodeId{}, "a message goes to its sender");
  must(!is_request(message.body) || route.exchange == 0, "a request says that it is a reply");
}

/// Returns whether `reply` answers the request of this step, or the chunk that was stored in this step. In MessageBody,
/// each type of request is followed by its reply.
bool Specification::is_reply_due(const Message& reply) {
  const bool is_of_chunk = turn_.chunk_route && std::holds_alternative<InstallSnapshotReply>(reply.body);
  if (!is_of_chunk && (turn_.request == nullptr || reply.body.index() != turn_.request->body.index() + 1)) return false;
  const Routing& asked = is_of_chunk ? *turn_.chunk_route : turn_.request->route;
  return is_answer_to(reply.route, asked);
}

bool Specification::is_answer_to(const Routing& reply, const Routing& asked) {
  return reply.to == asked.from && reply.to_incarnation == asked.from_incarnation && reply.exchange == asked.exchange;
}

/// A follower probes a leader that is late. A former leader probes its followers, which may be quiescent.
void Specification::judge_sent(const Outgoing& sent, const ProbeRequest&) {
  must(role_ != Role::leader, "a leader probes node {}", sent.message.route.to.value);
}

void Specification::judge_sent(const Outgoing& sent, const PreVote& ask) {
  must(role_ == Role::pre_candidate && ask.term == Term{term_.value + 1} && ask.last == log_.last(),
       "a pre-vote for term {} with a log up to {} leaves a {} of term {} with one up to {} (§9.6)", ask.term.value,
       ask.last.index.value, to_string(role_), term_.value, log_.last().index.value);
  must(has_voter(members(), sent.message.route.to), "node {} is asked for a pre-vote, and is no voter",
       sent.message.route.to.value);
}

void Specification::judge_sent(const Outgoing& sent, const PreVoteReply& reply) {
  const auto* asked = turn_.request == nullptr ? nullptr : std::get_if<PreVote>(&turn_.request->body);
  if (asked == nullptr) return;
  must(reply.proposed == asked->term, "a pre-vote for term {} is answered for term {} (§9.6)", asked->term.value,
       reply.proposed.value);
  must(!reply.granted || turn_.grant != Verdict::no, "a pre-vote in term {} is granted that must be refused (§9.6)",
       asked->term.value);
  must(reply.granted || turn_.grant != Verdict::yes, "a pre-vote in term {} is refused that must be granted (§9.6)",
       asked->term.value);
  judge_removal(sent.message.route.to, reply.removed);
}

void Specification::judge_sent(const Outgoing& sent, const RequestVote& ask) {
  must(role_ == Role::candidate && ask.last == log_.last(),
       "a {} of term {} with a log up to {} asks for a vote with one up to {} (§3.4, §3.6.1)", to_string(role_),
       term_.value, log_.last().index.value, ask.last.index.value);
  must(ask.leadership_transfer == candidacy_.is_transfer,
       "an election in term {} {} called a transfer of leadership (§3.10)", term_.value,
       candidacy_.is_transfer ? "is not" : "is");
  must(has_voter(members(), sent.message.route.to), "node {} is asked for a vote, and is no voter",
       sent.message.route.to.value);
}

void Specification::judge_sent(const Outgoing& sent, const RequestVoteReply& reply) {
  const NodeId to = sent.message.route.to;
  must(!reply.granted || (turn_.grant != Verdict::no && vote_ == to),
       "a vote for node {} in term {} is granted although the log ends later, or another vote was given (§3.6.1)",
       to.value, term_.value);
  must(reply.granted || turn_.grant != Verdict::yes,
       "a vote for node {} in term {} is refused although the log ends no later and no other vote was given (§3.6.1)",
       to.value, term_.value);
  judge_removal(to, reply.removed);
}

void Specification::judge_removal(NodeId to, bool is_removed) {
  must(!is_removed || turn_.removed != Verdict::no, "node {} is told that it is removed, and may be a member (§4.2.2)",
       to.value);
  must(is_removed || turn_.removed != Verdict::yes, "node {} is removed, and is not told (§4.2.2)", to.value);
}

/// A leader sends entries of its log (§3.5), also in the step in which it steps down or removes the receiver.
void Specification::judge_sent(const Outgoing& sent, const AppendEntries& append) {
  must(has_led(), "a {} of term {} sends entries (§3.5)", to_string(role_), term_.value);
  const NodeId to = sent.message.route.to;
  must(has_member(members(), to) || has_member(members_.at(turn_.configuration_at.index).value, to),
       "entries go to node {}, which is no member", to.value);
  if (const auto follower = leadership_.followers.find(to); follower != leadership_.followers.end()) {
    must(append.entries.empty() || !follower->second.is_saturated,
         "entries go to node {}, although the transport has no room for them", to.value);
    if (append.entries.empty()) {
      follower->second.is_saturated = false;
    } else {
      must(append.previous.index >= std::exchange(follower->second.sent, append.entries.back().id.index),
           "entry {} goes to node {} again, which has refused nothing", append.previous.index.value + 1, to.value);
    }
  }
  const bool proves_nothing = append.previous == LogId{} && append.entries.empty();
  must(proves_nothing || log_.has(append.previous), "entries follow {} of term {}, which the log has not (§3.5)",
       append.previous.index.value, append.previous.term.value);
  LogIndex last = append.previous.index;
  for (const Entry& entry : append.entries) {
    must(entry.id.index == next(last) && log_.has(entry.id),
         "entry {} of term {} is sent, which the log has not (§3.5)", entry.id.index.value, entry.id.term.value);
    last = entry.id.index;
  }
  must(append.commit <= commit_, "{} is said to be committed, and {} is (§3.5)", append.commit.value, commit_.value);
  leadership_.read_sequence = std::max(leadership_.read_sequence, append.read_sequence);
}

void Specification::judge_sent(const Outgoing& sent, const AppendEntriesReply& reply) {
  const auto* asked = turn_.request == nullptr ? nullptr : std::get_if<AppendEntries>(&turn_.request->body);
  if (asked == nullptr) return;
  must(reply.accepted == turn_.accepts, "an append after {} of term {} is {} (§3.5)", asked->previous.index.value,
       asked->previous.term.value, reply.accepted ? "accepted" : "refused");
  must(reply.read_sequence == (asked->term == term_ ? asked->read_sequence : 0),
       "a reply repeats read sequence {}, and was asked with {} (§6.4)", reply.read_sequence, asked->read_sequence);
  if (reply.accepted) {
    // The reply to a heartbeat may leave at once. It then acknowledges only durable entries.
    const LogIndex end{asked->previous.index.value + asked->entries.size()};
    const bool claims_less = asked->entries.empty() && reply.match == std::min(end, durable());
    must(reply.match == end || claims_less, "an append up to {} is accepted up to {} (§3.5)", end.value,
         reply.match.value);
    judge_rests(sent.after, disk_.write_of(reply.match), "what it accepts");
    return;
  }
  must(reply.rejected == asked->previous.index, "a refusal repeats {}, and {} was asked (§3.5)", reply.rejected.value,
       asked->previous.index.value);
  must(reply.hint.index <= reply.rejected && (asked->term < term_ || reply.hint == LogId{} || log_.has(reply.hint)),
       "a refusal of {} hints at {} of term {}, which the log has not (§3.5)", reply.rejected.value,
       reply.hint.index.value, reply.hint.term.value);
}

void Specification::judge_sent(const Outgoing&, const InstallSnapshot&) {
  must(false, "a chunk of a snapshot leaves without being read from disk (figure 5.3)");
}

/// A snapshot is installed if the log or the snapshot on disk covers all of it (figure 5.3).
void Specification::judge_sent(const Outgoing& sent, const InstallSnapshotReply& reply) {
  const auto* asked = turn_.request == nullptr ? nullptr : std::get_if<InstallSnapshot>(&turn_.request->body);
  const LogId last = asked != nullptr ? asked->meta.last : turn_.chunk_last;
  must(reply.last == last, "a chunk of the snapshot up to {} is answered for {} (figure 5.3)", last.index.value,
       reply.last.index.value);
  if (!reply.installed) {
    const bool is_known = receiving_ && receiving_->meta.last == last;
    must(reply.next_offset <= (is_known ? receiving_->end : 0),
         "a chunk at {} is asked for, and what comes before it is missing (figure 5.3)", reply.next_offset);
    return;
  }
  must(last.index <= commit_ || log_.has(last), "a snapshot up to {} is said to be installed, and is not (figure 5.3)",
       last.index.value);
  judge_rests(sent.after, disk_.write_of(last.index), "what the snapshot covers");
}

/// A leader hands over only to a voter that has its whole log (§3.10). If it is removed (§4.2.2) or impaired, it needs
/// no request for that.
void Specification::judge_sent(const Outgoing& sent, const TimeoutNow&) {
  const NodeId to = sent.message.route.to;
  const auto has_log = [&](const Peer& voter) {
    return counts_for(voter, {to, sent.message.route.to_incarnation}) &&
           reached(voter, &Disk::match) == log_.last().index;
  };
  must((role_ == Role::leader && any_voter(members(), has_log)),
       "node {} is told to campaign, and has not the whole log (§3.10)", to.value);
  bool is_wanted = may_give_way();
  for (auto& [id, transfer] : transfers_) {
    if (transfer.target && transfer.target != to) continue;
    is_wanted = transfer.is_asked = true;
  }
  must(is_wanted, "node {} is told to campaign, and nobody asked for it (§3.10)", to.value);
}

}  // namespace libraft::testkit
