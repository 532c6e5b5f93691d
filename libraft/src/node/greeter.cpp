#include "node/greeter.hpp"

#include "core/members.hpp"

#include <algorithm>

namespace libraft::node {
namespace {

/// A peer that starts later greets this node itself, so the rounds for it can be rare.
constexpr int kGreetingPauseTimeoutsMax = 10;

bool is_about_votes(const MessageBody& body) {
  return std::holds_alternative<PreVote>(body) || std::holds_alternative<PreVoteReply>(body) ||
         std::holds_alternative<RequestVote>(body) || std::holds_alternative<RequestVoteReply>(body);
}

/// Such a node closes the connection on a note, and the leader could not tell it that it is too old.
bool cannot_read_notes(const PeerProgress& follower) {
  return follower.versions && follower.versions->newest.cluster < kNotesClusterVersion;
}

}  // namespace

Greeting greeting_of(const Memo& memo, const Configuration& members, NodeId peer) {
  Greeting greeting;
  greeting.starts = memo.starts;
  std::copy_if(memo.seen.begin(), memo.seen.end(), std::back_inserter(greeting.seen),
               [peer](const SeenStart& each) { return each.node == peer; });
  if (const Peer* member = core::find(members, peer)) {
    greeting.is_member = true;
    greeting.recorded = member->incarnation;
  }
  return greeting;
}

Greeter::Greeter(const CoreOptions& options, const CoreStart& start, const Parts& parts)
    : options_(options),
      self_(start.recovered.identity),
      supports_notes_(start.versions.newest.cluster >= kNotesClusterVersion),
      parts_(parts),
      next_round_at_(start.now),
      pause_(options.heartbeat_interval),
      greet_silent_at_(start.now) {}

bool Greeter::could_found() const {
  return parts_.status.log_last == LogId{} && !parts_.status.awaits_cluster && !parts_.status.leader;
}

bool Greeter::has_notes() const {
  return supports_notes_ && parts_.core.configuration().value.versions.cluster >= kNotesClusterVersion;
}

void Greeter::attach(Message& message) const {
  if (is_about_votes(message.body) && has_notes()) codec::attach(greeting_for(message.route.to), message);
}

Greeting Greeter::greeting_for(NodeId peer) const {
  return greeting_of(parts_.memo, parts_.core.committed_configuration().value, peer);
}

std::optional<Revelation> Greeter::examine(const Routing& route, const Greeting& greeting) const {
  if (is_second_cluster(route, greeting))
    return Revelation{Revelation::Kind::second_cluster, route.from, route.founder};
  const bool is_outdated = std::any_of(greeting.seen.begin(), greeting.seen.end(), [this](const SeenStart& seen) {
    return seen.incarnation == self_.incarnation && is_old_copy(parts_.memo.starts, seen.start);
  });
  if (is_outdated) return Revelation{Revelation::Kind::old_copy, route.from, route.founder};
  return std::nullopt;
}

/// Both clusters may list members of the other. The older one has recorded incarnations that are gone.
bool Greeter::is_second_cluster(const Routing& route, const Greeting& greeting) const {
  const Incarnation own = parts_.status.founder;
  if (own == Incarnation{} || route.founder == Incarnation{} || own == route.founder) return false;
  if (!greeting.is_member) return false;
  const Configuration& members = parts_.core.committed_configuration().value;
  const Peer* const sender = core::find(members, route.from);
  if (sender != nullptr && !core::is_same(*sender, {route.from, route.from_incarnation})) return false;
  if (greeting.recorded != Incarnation{}) return greeting.recorded != self_.incarnation;
  // The other cluster waits for this node to join, and the node has begun alone instead.
  return own == self_.incarnation && members.voters.size() == 1 && members.learners.empty();
}

void Greeter::on_received(const Message& message) {
  // Anybody can send, so only members are remembered.
  const bool is_probe_answer = std::holds_alternative<PreVoteReply>(message.body);
  if ((!is_probe_answer && message.note.empty()) || is_request(message.body)) return;
  if (!core::is_member(parts_.core.configuration().value, message.route.from)) return;
  (is_probe_answer ? probed_ : greeted_).insert(message.route.from);
}

bool Greeter::have_all_answered() const {
  const std::vector<Peer>& voters = parts_.core.configuration().value.voters;
  return std::all_of(voters.begin(), voters.end(), [this](const Peer& peer) {
    return peer.id == self_.node || probed_.contains(peer.id) || greeted_.contains(peer.id);
  });
}

void Greeter::ask_latecomer(const Message& message) {
  const NodeId peer = message.route.from;
  if (!is_request(message.body) || probed_.contains(peer) || greeted_.contains(peer)) return;
  if (core::find(parts_.core.configuration().value.voters, peer) == nullptr) return;
  if (std::find(latecomers_.begin(), latecomers_.end(), peer) != latecomers_.end()) return;
  latecomers_.push_back(peer);
  if (could_found()) {
    parts_.sender.submit(probe_of(peer));
  } else if (has_notes()) {
    greet(peer);
  }
}

void Greeter::hurry(TimePoint now) {
  pause_ = options_.heartbeat_interval;
  next_round_at_ = std::min(next_round_at_, now + pause_);
}

void Greeter::on_time(TimePoint now, std::span<const PeerProgress> followers) {
  if (now >= next_round_at_) {
    next_round_at_ = ask_round(followers) ? now + pause_ : kNever;
    // The answers to probes must arrive before the first election.
    if (!could_found()) pause_ = std::min(2 * pause_, kGreetingPauseTimeoutsMax * options_.election_timeout);
  }
  if (now < greet_silent_at_ || followers.empty() || !has_notes()) return;
  // A member of another cluster refuses the leader's messages, and may know no address to which it could send.
  const Duration silence = 2 * options_.heartbeat_interval;
  greet_silent_at_ = now + silence;
  for (const PeerProgress& follower : followers) {
    if (follower.silent_for >= silence && !cannot_read_notes(follower)) greet(follower.id);
  }
}

bool Greeter::ask_round(std::span<const PeerProgress> followers) {
  const bool probes = could_found();
  if (!probes && !has_notes()) return false;
  const Configuration& members = parts_.core.configuration().value;
  std::set<NodeId> asked;
  for (const auto* group : {&members.voters, &members.outgoing_voters, &members.learners}) {
    for (const Peer& peer : *group) {
      if (peer.id != self_.node && !(probes ? probed_ : greeted_).contains(peer.id)) asked.insert(peer.id);
    }
  }
  for (const PeerProgress& follower : followers) {
    if (cannot_read_notes(follower)) asked.erase(follower.id);
  }
  for (const NodeId peer : asked) {
    probes ? parts_.sender.submit(probe_of(peer)) : greet(peer);
  }
  return !asked.empty();
}

void Greeter::greet(NodeId peer) {
  parts_.sender.submit(note_to(peer, parts_.status.founder, greeting_for(peer)));
}

}  // namespace libraft::node
