// LogHistory: all entries that any node ever had, and which of them were committed and applied.
//
// Each entry has a chain, which is a hash of all entries up to it. Two logs are equal up to an entry if their chains
// are equal there, so comparing whole logs costs as much as comparing two numbers. For the same reason, each entry
// knows the configuration in force at its place.
#pragma once

#include <libraft/bytes.hpp>
#include <libraft/configuration.hpp>
#include <libraft/entry.hpp>
#include <libraft/message.hpp>
#include <libraft/storage.hpp>
#include <libraft/types.hpp>

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string_view>
#include <utility>
#include <vector>

namespace libraft::testkit {

/// The hash of a command or reply.
[[nodiscard]] std::uint64_t content_hash(std::string_view bytes);

class LogHistory {
 public:
  struct Made {
    Term term;                ///< zero: none
    std::uint64_t chain = 0;  ///< hash of all entries up to this one
    std::uint64_t content = 0;
    EntryKind kind = EntryKind::noop;
    std::uint32_t configuration = 0;  ///< the place in configurations_ of the one in force
    std::uint64_t command = 0;        ///< like `content`, but without an envelope
    std::uint64_t request = 0;        ///< for a submitted command, a hash of its session and number; otherwise zero
    bool has_false_since = false;     ///< its SubmitOptions::since is not below its own index
    bool releases_sessions = false;   ///< it has a protocol::Release in place of a command
    bool forgets_clients = false;     ///< it clears the filter of expired clients
    bool may_expire = false;          ///< it is of a client, and the table of sessions is smaller than by default
    bool is_ordered = false;          ///< it is of an ordered client
    std::uint64_t predecessor = 0;    ///< the `request` before it of that client, or zero
    WallTime time = {};               ///< the highest stamp up to this entry
    bool is_inherited = false;        ///< only its term and its configuration are known; see inherit()
  };
  struct Committed {
    Term term;                   ///< of the entry
    Term in;                     ///< the term of the node that committed it first
    std::uint64_t chain = 0;     ///< see Made::chain
    std::uint64_t commands = 0;  ///< the number of proposed commands up to this entry
  };
  struct AppliedAt {
    bool is_applied = false;
    std::uint64_t command = 0;
    std::uint64_t reply = 0;
  };

  // Entries.

  /// Begins with the log of an only voter that another history has left. All its entries count as committed. Call it
  /// before all other functions.
  void inherit(const RecoveredState& state);
  [[nodiscard]] bool has_inherited() const { return has_inherited_; }
  /// Nothing is known about the entries up to this one. It is zero without inherit().
  [[nodiscard]] LogIndex unknown() const { return unknown_; }
  /// Records that a log has `entry` after `before`. Returns false if another log has the same entry after different
  /// ones, or if `before` is unknown.
  [[nodiscard]] bool add(LogId before, const Entry& entry, bool& is_new);
  /// Returns null if no log ever had the entry.
  [[nodiscard]] const Made* find(LogId id) const;

  // Configurations. A configuration is in force in a log as soon as the log has its entry (thesis §4.1).

  /// Sets the configuration in force before the first entry.
  void set_genesis(const Configuration& genesis) { configurations_.front().made.value = genesis; }
  /// The configuration in force in a log that ends with `last`.
  [[nodiscard]] const ConfigurationAt& configuration_of(LogId last) const {
    return configurations_[place_of(last)].made;
  }
  /// The configuration that was in force in that log before this one.
  [[nodiscard]] const ConfigurationAt& configuration_before(LogId last) const {
    return configurations_[configurations_[place_of(last)].before].made;
  }
  /// The configurations in force in a log since it ended with `before` until it ended with `last`; newest first.
  [[nodiscard]] std::vector<const Configuration*> configurations_between(LogId before, LogId last) const;
  /// The newest configuration that is committed.
  [[nodiscard]] const ConfigurationAt& committed_configuration() const {
    return configurations_[committed_configuration_].made;
  }
  /// The newest configuration that is committed, and all later ones that may still be committed.
  [[nodiscard]] std::vector<const Configuration*> possible_configurations() const;
  /// The size of the largest configuration entry so far, without its overhead.
  [[nodiscard]] std::size_t configuration_bytes_max() const { return configuration_bytes_max_; }

  // Committed entries.

  [[nodiscard]] LogIndex committed() const { return {unknown_.value + committed_.size()}; }
  /// `index` must be from 1 to committed().
  [[nodiscard]] const Committed& committed_at(LogIndex index) const { return committed_[position(index)]; }
  /// Returns true if a state machine that holds the entry `held` misses no proposed command before the committed
  /// command `id`. SessionCheck judges the submitted ones.
  [[nodiscard]] bool is_next_command(LogIndex held, LogId id) const;
  /// Records that a node in the term `in` committed the entry after committed().
  void commit(const Made& made, Term in);
  /// Returns the last entry that was committed in a term before `term`. Zero: there is none.
  [[nodiscard]] LogIndex committed_before(Term term) const;

  // Applied entries.

  [[nodiscard]] AppliedAt& applied_at(LogIndex index);
  /// Returns null if no node applied the entry.
  [[nodiscard]] const AppliedAt* find_applied(LogIndex index) const;

  /// Records a snapshot. Returns false if another snapshot of the same index differs.
  [[nodiscard]] bool add_snapshot(const SnapshotMeta& meta);
  /// Lets add_snapshot() succeed always, for a service whose equal states have different snapshots.
  void accept_any_snapshot_bytes() { compares_snapshots_ = false; }
  /// The size in bytes of the snapshot at an index, zero when there is none.
  [[nodiscard]] std::uint64_t snapshot_size(LogIndex index) const;

 private:
  struct SnapshotAt {
    LogIndex index;
    std::uint64_t size = 0;
    std::array<std::uint64_t, 2> digest{};
  };

  struct InLog {
    ConfigurationAt made;
    std::uint32_t before = 0;  ///< the place in configurations_ of the one that was in force before
  };

  [[nodiscard]] std::size_t position(LogIndex index) const {
    return std::max(index, next(unknown_)).value - unknown_.value - 1;
  }
  [[nodiscard]] std::uint32_t place_of(LogId last) const;
  /// Returns the place of the configuration that is in force from `entry` on.
  [[nodiscard]] std::uint32_t add_configuration(const Entry& entry, std::uint32_t before);

  std::vector<InLog> configurations_ = std::vector<InLog>(1);  // the first one has no entry
  std::uint32_t committed_configuration_ = 0;                  // its place in configurations_
  std::vector<Made> first_;                                    // by position()
  std::map<std::pair<LogIndex, Term>, Made> others_;           // entries of other terms at the same index
  std::vector<Committed> committed_;                           // by position()
  std::vector<AppliedAt> applied_;                             // by position()
  std::vector<SnapshotAt> snapshots_;                          // ascending
  std::size_t configuration_bytes_max_ = 0;
  LogIndex unknown_;
  bool has_inherited_ = false;
  bool compares_snapshots_ = true;
};

}  // namespace libraft::testkit
