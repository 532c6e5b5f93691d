#include "base/digest.hpp"
#include "explorer/hashing.hpp"
#include "explorer/node_model.hpp"

#include <algorithm>

namespace libraft::testkit::explore {

namespace {

void add(Hash& hash, LogId id) {
  hash.add(id.index.value).add(id.term.value);
}

void add(Hash& hash, const Entries& entries) {
  hash.add(entries.size());
  for (const Entry& entry : entries) {
    hash.add(entry.id.index.value);
    hash.add(packed(entry));
  }
}

void add(Hash& hash, const HardState& state, const Renaming& names) {
  hash.add(state.term.value).add(state.vote ? renamed(*state.vote, names) + 1 : 0);
}

void add(Hash& hash, std::string_view bytes) {
  hash.add(base::digest64(bytes));
}

void add(Hash& hash, const Disk& disk, const Renaming& names) {
  add(hash, disk.hard_state, names);
  hash.add(disk.log.bits).add(disk.lost.bits).add(disk.replaced.bits).add(disk.is_torn).add(disk.unreadable);
  add(hash, disk.metadata);
}

/// The digest of a core has no times, but these decide about votes. Whole ticks keep their number finite.
void add_times(Hash& hash, const Core& core, TimePoint now) {
  const core::State& state = core::state_of(core);
  if (!state.suspicion) return;
  const core::Suspicion& suspicion = *state.suspicion;
  const Duration timeout = state.options.election_timeout;
  const auto ticks = [&](Duration time) {
    return static_cast<std::uint64_t>(std::clamp<Duration::rep>(time / (2 * timeout), 0, kPatienceTicks + 1));
  };
  hash.add(core.next_deadline() <= now).add(suspicion.named_since.has_value());
  hash.add(now - suspicion.named_since.value_or(now) >= timeout);
  if (state.options.torn_write_patience == Duration::max()) return;
  hash.add(ticks(suspicion.until - suspicion.waited));
  hash.add(suspicion.answered == TimePoint::min() ? 0 : 1 + ticks(std::min(now - suspicion.answered, 4 * timeout)));
  for (const auto& [disk, log] : suspicion.present) {
    if (log.until > suspicion.waited) hash.add(disk.id.value).add(ticks(log.until - suspicion.waited));
  }
}

/// These times decide whether a node becomes quiescent.
void add_quiescence(Hash& hash, const Core& core, TimePoint now, const Renaming& names) {
  const core::State& state = core::state_of(core);
  const Duration timeout = state.options.election_timeout;
  std::uint64_t peers = 0;  // in any order
  for (const auto& [id, since] : state.quiescence.unreachable) {
    peers += Hash().add(renamed(id, names)).add(now - since >= timeout).add(now - since > timeout).value();
  }
  if (const auto* leader = std::get_if<core::Leader>(&state.role)) {
    const auto& heartbeat = state.quiescence.heartbeat;
    const auto in_interval = [&state](Duration time) {
      return static_cast<std::uint64_t>(std::clamp(time, Duration::zero(), state.options.heartbeat_interval).count());
    };
    const core::Timers& timers = state.timers;
    hash.add(state.quiescence.has_just_woken).add(heartbeat && heartbeat->at == TimePoint::min());
    hash.add(in_interval(timers.news - timers.now)).add(in_interval(timers.heartbeat - timers.now));
    for (const auto& [id, progress] : leader->followers) {
      const bool has_answered = heartbeat && progress.heard_at() >= heartbeat->at;
      // Each time of quiescence counts as a quarter of an election timeout.
      const auto quarters = std::min<Duration::rep>((state.timers.now - progress.heard_at()) / (timeout / 4), 5);
      const std::uint64_t silence = in_interval(timers.now - progress.heard_at());
      peers += Hash()
                   .add(renamed(id, names))
                   .add(silence)
                   .add(has_answered)
                   .add(static_cast<std::uint64_t>(quarters))
                   .value();
    }
  }
  if (const auto* follower = std::get_if<core::Follower>(&state.role)) {
    hash.add(follower->acknowledged_round.has_value()).add(follower->acknowledged_round.value_or(0));
  }
  hash.add(peers).add(state.quiescence.wake_at - state.quiescence.since <= timeout);
}

/// The bodies of messages, without the term.
struct AddBody {
  Hash& hash;

  void operator()(const PreVote& body) const { add(hash, body.last); }
  void operator()(const PreVoteReply& body) const { hash.add(body.proposed.value).add(body.granted).add(body.removed); }
  void operator()(const RequestVote& body) const {
    add(hash, body.last);
    hash.add(body.leadership_transfer);
  }
  void operator()(const RequestVoteReply& body) const { hash.add(body.granted).add(body.removed); }
  void operator()(const AppendEntries& body) const {
    add(hash, body.previous);
    add(hash, body.entries);
    hash.add(body.commit.value).add(body.read_sequence);
  }
  void operator()(const AppendEntriesReply& body) const {
    hash.add(body.accepted).add(body.match.value).add(body.rejected.value).add(body.read_sequence);
    add(hash, body.hint);
    const auto [versions, impairment, readiness, timers] = body.announcement.value_or(Announcement{});
    hash.add(std::uint64_t{versions.newest.cluster})
        .add(std::uint64_t{versions.allowed})
        .add(static_cast<std::uint64_t>(impairment));
    hash.add(readiness.is_applying).add(readiness.is_stopping).add(readiness.is_loading).add(timers.may_quiesce);
  }
  void operator()(const InstallSnapshot& body) const {
    add(hash, body.meta.last);
    hash.add(body.offset);
  }
  void operator()(const InstallSnapshotReply& body) const {
    add(hash, body.last);
    hash.add(body.installed).add(body.next_offset);
  }
  void operator()(const TimeoutNow&) const {}
  void operator()(const TimeoutNowReply&) const {}
  void operator()(const ReadIndex& body) const { hash.add(body.number); }
  void operator()(const ReadIndexReply& body) const { hash.add(body.number).add(body.confirmed).add(body.index.value); }
  void operator()(const detail::OneOf<ProbeRequest, ProbeReply, RpcRequest, RpcReply> auto&) const {}
};

}  // namespace

std::uint64_t hash_of(const Message& message, const Renaming& names) {
  Hash hash;
  hash.add(renamed(message.route.from, names)).add(renamed(message.route.to, names));
  hash.add(message.route.from_incarnation.value).add(message.route.to_incarnation.value);
  hash.add(message.body.index()).add(term_of(message.body).value);
  std::visit(AddBody{hash}, message.body);
  add(hash, message.note.view());
  return hash.value();
}

std::uint64_t NodeModel::hash(const Renaming& names) const {
  Hash hash;
  hash.add(core::protocol_digest(core(), names)).add(shape_.incarnation_of(id_.value).value);
  add(hash, disk_, names);
  hash.add(log_.bits).add(acknowledged_.bits);
  if (shape_.has_metadata) {
    hash.add(repair_.has_value()).add(rounds_).add(lives_).add(forgotten_.bits).add(backup_.has_value());
    if (backup_) add(hash, *backup_, names);
    hash.add(protocol_->handshake().witnesses().size());
    for (const NodeId id : protocol_->handshake().witnesses()) hash.add(id.value);
    add_times(hash, core(), now_);
    hash.add(static_cast<std::uint64_t>(absence_.silence + 1));
    for (const int ticks : absence_.away) hash.add(static_cast<std::uint64_t>(ticks));
  }
  if (shape_.quiesces) add_quiescence(hash, core(), now_, names);
  hash.add(writes_.size());
  for (const PersistBatch& write : writes_) {
    hash.add(write.hard_state.has_value());
    if (write.hard_state) add(hash, *write.hard_state, names);
    hash.add(write.truncate_from.value_or(LogIndex{}).value);
    add(hash, write.entries);
  }
  std::uint64_t held = 0;  // in any order: the network has none
  for (const Outgoing& out : held_) {
    held += Hash().add(hash_of(out.message, names)).add(out.after.value - persisted_.value).value();
  }
  return hash.add(held).value();
}

}  // namespace libraft::testkit::explore
