// StorageModel: a simple model of a storage that follows the rules of storage.hpp.
#pragma once

#include <libraft/storage.hpp>

#include <optional>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

namespace libraft::testkit {

/// Has ids and incarnations above 2^53, and addresses with quotes, spaces and non-ASCII letters.
Configuration sample_configuration();

/// A snapshot with its bytes.
struct SnapshotData {
  SnapshotMeta meta;
  std::string bytes;
};

/// A call that changes a storage: format, write_memo, tend, write, or (with a snapshot) create, write, finish and
/// publish.
struct StorageCommand {
  bool is_format = false;
  bool is_idle = false;
  std::optional<std::string> memo;
  std::optional<SnapshotData> snapshot;
  std::optional<HardState> hard_state;
  std::optional<LogIndex> truncate_from;
  std::optional<LogId> new_start;
  std::vector<Entry> entries;
  Configuration genesis;  ///< of a format

  [[nodiscard]] WriteBatch batch() const { return {hard_state, truncate_from, new_start, entries}; }
};

Identity sample_identity();
Entry sample_entry(std::uint64_t index, std::uint64_t term, std::string data);
/// Returns an entry with a configuration that no other entry has.
Entry configuration_entry(std::uint64_t index, std::uint64_t term);
/// Returns entries of one term with difficult contents: empty, NUL bytes, newlines, quotes, invalid UTF-8, no-ops, and
/// configurations.
std::vector<Entry> sample_entries(std::uint64_t first, std::uint64_t last, std::uint64_t term);
SnapshotData sample_snapshot(std::uint64_t index, std::uint64_t term, std::string bytes);

/// Builds a command. The calls have the order in which the parts take effect.
class Do {
 public:
  Do& format(Configuration genesis = sample_configuration()) {
    return set(command_.is_format, true).set(command_.genesis, std::move(genesis));
  }
  /// Calls Storage::tend until the log counts as idle. No other part may follow.
  Do& idle() { return set(command_.is_idle, true); }
  /// No other part may follow.
  Do& memo(std::string bytes) { return set(command_.memo, std::move(bytes)); }
  Do& snapshot(std::uint64_t index, std::uint64_t term, std::string bytes) {
    return set(command_.snapshot, sample_snapshot(index, term, std::move(bytes)));
  }
  Do& hard_state(std::uint64_t term, std::optional<NodeId> vote) {
    return set(command_.hard_state, HardState{{term}, vote});
  }
  Do& truncate(std::uint64_t from) { return set(command_.truncate_from, LogIndex{from}); }
  Do& start(std::uint64_t index, std::uint64_t term) { return set(command_.new_start, LogId{{index}, {term}}); }
  /// Adds sample_entries(first, last, term).
  Do& entries(std::uint64_t first, std::uint64_t last, std::uint64_t term);
  Do& entry(Entry entry);
  /// Adds configuration_entry() for each index.
  Do& configurations(std::uint64_t first, std::uint64_t last, std::uint64_t term);

  operator const StorageCommand&() const { return command_; }  // NOLINT(google-explicit-constructor)

 private:
  template <class Part, class Value>
  Do& set(Part& part, Value value) {
    part = std::move(value);
    return *this;
  }

  StorageCommand command_;
};

/// Carries out `command` on a storage.
std::error_code perform(Storage& storage, const StorageCommand& command);

/// Formats an empty storage, and returns true if it then keeps a memo.
bool keeps_memos(Storage& storage);

/// The complete visible state of a storage after open().
struct Observation {
  std::optional<RecoveredState> recovered;
  std::vector<Entry> entries;
  std::string snapshot;

  friend bool operator==(const Observation&, const Observation&) = default;
};

/// Opens `storage` and reads everything.
Result<Observation> open_and_observe(Storage& storage);
/// Reads the entries in (start, last].
Result<std::vector<Entry>> read_entries(Storage& storage, LogIndex start, LogIndex last);
Result<SnapshotData> read_snapshot(Storage& storage);
/// Describes the differences. Returns an empty string if there are none.
std::string difference(const Observation& expected, const Observation& seen);

/// See the head of this file.
class StorageModel {
 public:
  StorageModel() = default;
  explicit StorageModel(Configuration genesis) : genesis_(std::move(genesis)) {}

  /// Applies all of `command`.
  void apply(const StorageCommand& command) { *this = prefixes(command).back(); }
  /// Returns the states that a crash during `command` may leave, from the state before it to the state after it.
  [[nodiscard]] std::vector<StorageModel> prefixes(const StorageCommand& command) const;

  [[nodiscard]] Observation expected() const;
  [[nodiscard]] bool is_formatted() const { return formatted_; }
  /// The first members, or those that a format should get.
  [[nodiscard]] const Configuration& genesis() const { return genesis_; }
  [[nodiscard]] const HardState& hard_state() const { return hard_state_; }
  [[nodiscard]] const std::optional<SnapshotData>& snapshot() const { return snapshot_; }
  [[nodiscard]] LogId start() const { return start_; }
  [[nodiscard]] LogId last() const { return entries_.empty() ? start_ : entries_.back().id; }
  [[nodiscard]] const std::vector<Entry>& entries() const { return entries_; }

 private:
  bool formatted_ = false;
  Configuration genesis_ = sample_configuration();
  HardState hard_state_;
  std::string memo_;
  LogId start_;
  std::vector<Entry> entries_;
  std::optional<SnapshotData> snapshot_;
};

}  // namespace libraft::testkit
