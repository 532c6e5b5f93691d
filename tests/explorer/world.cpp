#include "explorer/world.hpp"

#include "explorer/hashing.hpp"

#include <algorithm>

namespace libraft::testkit::explore {

namespace {

/// The hashes of one term: for no leader, and for each node.
constexpr std::size_t kLeaders = kNodesMax + 1;

/// Calls `visit` with each choice of `count` of `pool`, in order.
template <class Visit>
void for_each_choice(std::span<const MessageKey> pool, std::size_t count, std::vector<MessageKey>& chosen,
                     const Visit& visit) {
  if (count == 0) return visit(chosen);
  for (std::size_t i = 0; i + count <= pool.size(); ++i) {
    chosen.push_back(pool[i]);
    for_each_choice(pool.subspan(i + 1), count - 1, chosen, visit);
    chosen.pop_back();
  }
}

void put_under_way(World& world, const std::vector<MessageKey>& messages) {
  world.messages = {};
  std::copy(messages.begin(), messages.end(), world.messages.begin());
  world.in_flight = static_cast<std::uint8_t>(messages.size());
}

}  // namespace

Cluster::Cluster(Catalogue& catalogue, const Limits& limits) : catalogue_(catalogue), limits_(limits) {
  for (std::size_t place = 0; place < leader_hashes_.size(); ++place) {
    const std::uint64_t term = place / kLeaders, leader = place % kLeaders;
    for (std::size_t naming = 0; naming < catalogue.namings().size() && leader != 0; ++naming) {
      leader_hashes_[place][naming] = Hash().add(term).add(renamed({leader}, catalogue.namings()[naming])).value();
    }
  }
}

World Cluster::boot() const {
  World world;
  for (std::size_t i = 0; i < catalogue_.shape().size(); ++i) world.nodes[i] = catalogue_.boot(i + 1);
  return world;
}

void Cluster::node_moves(const World& world, const NodeView& node, std::vector<Move>& into) const {
  const auto add = [&](Happening what, std::uint32_t argument) { into.push_back({what, node.id, argument}); };
  if (node.role == Role::leader) {
    add(Happening::heartbeat_due, 0);
    // In the last term, this would lead to nothing new.
    if (limits_.quorum_loss && node.term < limits_.term_max) add(Happening::quorum_lost, 0);
    if (world.proposals < limits_.proposals) add(Happening::propose, world.proposals + 1u);
    if (world.reads < limits_.reads && world.reader == 0) add(Happening::read, 0);
    if (world.changes < limits_.changes) add(Happening::change_members, 0);
  } else if ((node.term < limits_.term_max || node.suspects_loss) && node.has_timeout) {
    add(Happening::election_timeout, 0);
  }
  if (catalogue_.shape().quiesces && node.role == Role::follower && node.knows_leader) add(Happening::heartbeat_due, 0);
  if (node.is_writing) add(Happening::write_completes, 0);
  if (world.crashes < limits_.crashes) {
    // The whole write and then a crash are two moves.
    for (std::uint32_t parts = 0; parts < std::max<std::uint32_t>(node.parts, 1); ++parts) add(Happening::crash, parts);
    for (std::uint32_t kept = 0; limits_.loses_entries && kept < node.disk.size(); ++kept)
      add(Happening::lose_entries, kept);
  }
  if (node.is_repairing) add(Happening::repeat, 0);
  if (node.is_repairing && node.rounds < limits_.rounds) add(Happening::end_round, 0);
  if (world.faults != limits_.faults && !node.is_repairing) fault_moves(world, node, into);
}

void Cluster::fault_moves(const World& world, const NodeView& node, std::vector<Move>& into) const {
  const auto add = [&](Happening what, std::uint32_t argument) {
    if ((limits_.faults & ~world.faults & bit_of(what)) != 0) into.push_back({what, node.id, argument});
  };
  for (std::uint32_t peer = 1; peer <= catalogue_.shape().size(); ++peer) {
    if (peer != node.id && (node.role == Role::leader || peer == node.leader)) add(Happening::connection_lost, peer);
  }
  for (std::uint32_t index = 1; index <= node.disk.size(); ++index) {
    add(Happening::tear, index);  // the first entry is older than the mark
    add(Happening::damage, index);
  }
  if (node.has_replaced) add(Happening::tear, kUndoTruncation);
  if (node.has_backup) add(Happening::roll_back, 0);
}

/// After a torn write, an append or its acknowledgement must not be more than an election timeout late. See "Lost
/// entries" in docs/internals/driving_the_core.md.
void Cluster::drop_late_appends(World& world, std::uint8_t node) const {
  std::vector<MessageKey> kept(world.messages.begin(), world.messages.begin() + world.in_flight);
  std::erase_if(kept, [&](MessageKey key) {
    const KnownMessage& known = catalogue_.message(key);
    return (known.to == node && std::holds_alternative<AppendEntries>(known.message.body)) ||
           (known.from == node && std::holds_alternative<AppendEntriesReply>(known.message.body));
  });
  put_under_way(world, kept);
}

bool Cluster::are_copies_away(const World& world, const NodeView& node) const {
  if (node.absent == 0) return false;
  for (std::size_t i = 0; i < catalogue_.shape().size(); ++i) {
    const bool is_present = i + 1 == node.id || (node.absent >> i & 1) == 0;
    if (is_present && view(world, i).disk.prefix(node.forgotten.size()) == node.forgotten) return false;
  }
  return true;
}

void Cluster::moves(const World& world, std::vector<Move>& into) const {
  for (std::size_t i = 0; i < world.in_flight; ++i) {
    const KnownMessage& message = catalogue_.message(world.messages[i]);
    const auto deliver_to = [&](const NodeView& receiver) {
      into.push_back({Happening::deliver, receiver.id, world.messages[i]});
      if (message.asks_for_vote && receiver.role == Role::follower && receiver.knows_leader) {
        into.push_back({Happening::deliver_late, receiver.id, world.messages[i]});
      }
    };
    deliver_to(view(world, message.to - 1u));
    if (message.reaches_twin) deliver_to(view(world, catalogue_.shape().size() - 1));
  }
  for (std::size_t i = 0; i < catalogue_.shape().size(); ++i) node_moves(world, view(world, i), into);
}

Successor Cluster::after(const World& world, const Move& move, std::vector<MessageKey>& sent) const {
  const std::size_t index = move.node - 1u;
  const KnownStep& step = catalogue_.step(world.nodes[index], move.what, move.argument);
  Successor result{move, world, nullptr};
  World& next = result.world;
  next.nodes[index] = step.node;
  if (move.what == Happening::propose) ++next.proposals;
  if (move.what == Happening::change_members) ++next.changes;
  const bool is_crash = move.what == Happening::crash || move.what == Happening::lose_entries;
  if (is_crash) ++next.crashes;
  if (is_crash && next.reader == move.node) next.end_read();
  if (move.what == Happening::read) {
    ++next.reads;
    next.begin_read(move.node);
  }
  next.faults |= bit_of(move.what);
  if (step.has_ticked) drop_late_appends(next, move.node);
  result.coverage = step.coverage;
  if (loses_committed(world, view(world, index), view(next, index))) result.coverage |= kCommittedEntryLost;
  if (view(world, index).role != Role::leader && view(next, index).role == Role::leader)
    result.coverage |= kLeaderElected;
  if (const NodeView& node = view(next, index); node.is_quiescent != view(world, index).is_quiescent) {
    if (node.is_quiescent && node.role == Role::leader) result.coverage |= kLeaderQuiescent;
    if (!node.is_quiescent && view(world, index).role == Role::follower) result.coverage |= kFollowerWoken;
  }
  sent = step.sent;
  result.violation =
      step.violation.empty() ? check(catalogue_, next, world.nodes[index], index, step) : step.violation.c_str();
  return result;
}

void Cluster::successors(const World& world, std::vector<Successor>& into) const {
  std::vector<Move> possible;
  std::vector<MessageKey> sent, pool, chosen;
  into.clear();
  moves(world, possible);
  for (const Move& move : possible) {
    Successor next = after(world, move, sent);
    const NodeView& node = view(next.world, move.node - 1u);
    if (node.term > limits_.term_max || node.last > PackedLog::kEntriesMax) continue;
    if (are_copies_away(next.world, node)) continue;
    if (limits_.ends_with_election && (next.coverage & kLeaderElected) != 0 && node.term == limits_.term_max) {
      if (next.violation == nullptr) next.world = world;  // the step is checked and counted, but leads to no new state
      into.push_back(next);
      continue;
    }
    if (sent.empty()) {
      if (next.violation != nullptr || !(next.world == world)) into.push_back(next);
      continue;
    }
    pool.assign(next.world.messages.begin(), next.world.messages.begin() + next.world.in_flight);
    if (limits_.in_order) std::erase_if(pool, [&](MessageKey key) { return is_overtaken(key, sent); });
    pool.insert(pool.end(), sent.begin(), sent.end());
    std::sort(pool.begin(), pool.end());
    pool.erase(std::unique(pool.begin(), pool.end()), pool.end());
    // Messages stay in flight, even after delivery, until their place is needed. Dropping or repeating them earlier
    // leads to no other states.
    chosen.clear();
    for_each_choice(pool, std::min<std::size_t>(pool.size(), limits_.in_flight), chosen,
                    [&](const std::vector<MessageKey>& kept) {
                      put_under_way(next.world, kept);
                      if (next.violation != nullptr || !(next.world == world)) into.push_back(next);
                    });
  }
}

bool Cluster::is_overtaken(MessageKey key, const std::vector<MessageKey>& sent) const {
  const KnownMessage& old = catalogue_.message(key);
  return std::any_of(sent.begin(), sent.end(), [&](MessageKey newer) {
    return catalogue_.message(newer).from == old.from && catalogue_.message(newer).to == old.to;
  });
}

std::uint64_t Cluster::hash(const World& world) const {
  HashOfNaming sums{};
  const auto add = [&](const HashOfNaming& hashes) {
    for (std::size_t naming = 0; naming < kNamingsMax; ++naming) sums[naming] += hashes[naming];
  };
  for (std::size_t i = 0; i < catalogue_.shape().size(); ++i) add(catalogue_.hash(world.nodes[i]));
  for (std::size_t i = 0; i < world.in_flight; ++i) add(catalogue_.message(world.messages[i]).hash);
  for (std::size_t term = 1; term <= limits_.term_max; ++term)
    add(leader_hashes_[kLeaders * term + world.leader_of(term)]);
  if (world.reader != 0) add(leader_hashes_[world.reader]);
  for (std::size_t id = 1; id <= kNodesMax; ++id) {
    if (world.has_answered_read(id)) add(leader_hashes_[kLeaders * kTermsMax + id]);
  }
  const std::uint64_t rest = Hash()
                                 .add(world.committed.bits)
                                 .add(world.faults)
                                 .add(std::uint64_t{world.committed_in} << 32 | std::uint64_t{world.proposals} << 24 |
                                      std::uint64_t{world.changes} << 20 | std::uint64_t{world.reads} << 16 |
                                      std::uint64_t{world.crashes} << 8 | world.read_needs)
                                 .value();
  std::uint64_t least = ~std::uint64_t{0};
  for (std::size_t naming = 0; naming < catalogue_.namings().size(); ++naming) {
    least = std::min(least, mixed(sums[naming] + rest));
  }
  return least;
}

}  // namespace libraft::testkit::explore
