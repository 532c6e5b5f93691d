// A state of the explored cluster, and the states that follow from it.
#pragma once

#include "explorer/catalogue.hpp"

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

namespace libraft::testkit::explore {

inline constexpr std::size_t kNodesMax = 4;
inline constexpr std::size_t kInFlightMax = 4;
/// Terms that the search can tell apart; zero too.
inline constexpr std::size_t kTermsMax = 8;

/// Returns the bit of a fault in Limits::faults.
[[nodiscard]] constexpr std::uint8_t bit_of(Happening what) {
  const bool is_fault = what == Happening::connection_lost || what == Happening::tear || what == Happening::damage ||
                        what == Happening::roll_back;
  const unsigned place = static_cast<unsigned>(what) - static_cast<unsigned>(Happening::connection_lost);
  return static_cast<std::uint8_t>(is_fault ? 1U << place : 0U);
}

/// The limits of a search.
struct Limits {
  std::uint8_t term_max = 2;   ///< no node campaigns for a later one
  std::uint8_t in_flight = 1;  ///< messages under way at once
  std::uint8_t proposals = 1;
  std::uint8_t reads = 0;
  std::uint8_t changes = 0;  ///< of the members, to the goal of the Shape
  std::uint8_t crashes = 1;
  /// Messages from one node to another arrive in order: a new one replaces an older one in flight. Otherwise, an older
  /// message can arrive after a newer one, and more than once.
  bool in_order = false;
  bool loses_entries = false;       ///< a crash can also take the end of the log, if the disk knows where it ended
  bool quorum_loss = false;         ///< a leader can lose its quorum, any number of times
  std::uint8_t faults = 0;          ///< each can happen once; see bit_of()
  std::uint8_t rounds = 0;          ///< that a repair can end
  bool ends_with_election = false;  ///< a path ends when a node has become the leader of the last term
};

/// Small, because there are millions. The members from `committed` on are history that the rules need.
struct World {
  std::array<NodeKey, kNodesMax> nodes{};
  std::array<MessageKey, kInFlightMax> messages{};  ///< ascending, each once; `in_flight` of them
  std::uint8_t in_flight = 0;
  std::uint8_t proposals = 0;  ///< made
  std::uint8_t reads : 4 = 0;
  std::uint8_t changes : 4 = 0;
  std::uint8_t crashes = 0;
  std::uint8_t faults = 0;

  PackedLog committed;             ///< all entries that any leader ever committed
  std::uint32_t committed_in = 0;  ///< of each of these entries, the term of the leader that was first to: four bits
  std::uint32_t leaders = 0;       ///< of each term: four bits; zero: none yet
  std::uint8_t reader : 2 = 0;     ///< the node that has a read under way; zero: none
  std::uint8_t answered : 3 = 0;   ///< since then: a bit for each voter that sent the reader an answer in its term
  std::uint8_t read_needs = 0;     ///< what was committed when it was asked for

  [[nodiscard]] std::uint64_t term_committed_in(std::size_t index) const {
    return committed_in >> (4 * (index - 1)) & 0xf;
  }
  void commit_in(std::size_t index, std::uint64_t term) {
    committed_in |= static_cast<std::uint32_t>(term << (4 * (index - 1)));
  }
  [[nodiscard]] std::uint8_t leader_of(std::size_t term) const {
    return static_cast<std::uint8_t>(leaders >> (4 * term) & 0xf);
  }
  void begin_read(std::uint64_t id) {
    reader = id & 3;
    answered = 0;
    read_needs = static_cast<std::uint8_t>(committed.size());
  }
  void end_read() {
    reader = 0;
    answered = 0;
    read_needs = 0;
  }
  void answer_read(std::uint64_t id) { answered |= 1u << (id - 1) & 7; }
  [[nodiscard]] bool has_answered_read(std::uint64_t id) const { return (answered >> (id - 1) & 1) != 0; }
  void lead(std::size_t term, std::uint64_t id) { leaders |= static_cast<std::uint32_t>(id << (4 * term)); }

  friend bool operator==(const World&, const World&) = default;
};

/// One move: an event at a node. The network drops the messages for which it has no room.
struct Move {
  Happening what = Happening::deliver;
  std::uint8_t node = 0;
  std::uint32_t argument = 0;
};

/// The result of a move. `violation` is a broken rule, or null.
struct Successor {
  Move move;
  World world;
  const char* violation = nullptr;
  Coverage coverage = 0;
};

/// The moves that each state of a cluster allows.
class Cluster {
 public:
  Cluster(Catalogue& catalogue, const Limits& limits);

  [[nodiscard]] Catalogue& catalogue() const { return catalogue_; }
  [[nodiscard]] const Limits& limits() const { return limits_; }
  /// Returns the state with new nodes and no messages.
  [[nodiscard]] World boot() const;
  /// Collects the states that follow from `world`, always in the same order.
  void successors(const World& world, std::vector<Successor>& into) const;
  /// Returns the same hash for states that differ only in the names of the nodes.
  [[nodiscard]] std::uint64_t hash(const World& world) const;
  /// The moves that are possible, with or without effect.
  void moves(const World& world, std::vector<Move>& into) const;
  /// Returns the result of a move. The messages that the node sent are in `sent` only, not in flight.
  [[nodiscard]] Successor after(const World& world, const Move& move, std::vector<MessageKey>& sent) const;

 private:
  [[nodiscard]] const NodeView& view(const World& world, std::size_t index) const {
    return catalogue_.view(world.nodes[index]);
  }
  /// Returns true if one of `sent` has the same sender and receiver.
  [[nodiscard]] bool is_overtaken(MessageKey key, const std::vector<MessageKey>& sent) const;
  void node_moves(const World& world, const NodeView& node, std::vector<Move>& into) const;
  void fault_moves(const World& world, const NodeView& node, std::vector<Move>& into) const;
  void drop_late_appends(World& world, std::uint8_t node) const;
  /// Returns true if the guarantees no longer cover the entries that a torn write has taken from `node`.
  [[nodiscard]] bool are_copies_away(const World& world, const NodeView& node) const;

  Catalogue& catalogue_;
  Limits limits_;
  /// By naming, term and leader: each past leader adds its hash. Term zero is for the reading node, and the term after
  /// the last one for the nodes that have replied to it.
  std::array<HashOfNaming, (kTermsMax + 1) * (kNodesMax + 1)> leader_hashes_{};
};

/// Returns true if the disk of a node has lost a committed entry between these two states.
[[nodiscard]] bool loses_committed(const World& world, const NodeView& before, const NodeView& after);
/// Checks the rules for the whole cluster after a step of `node`, whose state was `before`, and updates the history in
/// `world`. Returns null if all rules hold.
[[nodiscard]] const char* check(const Catalogue& catalogue, World& world, NodeKey before, std::size_t node,
                                const KnownStep& step);

}  // namespace libraft::testkit::explore
