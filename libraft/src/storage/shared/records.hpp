// The data of the records in a shared log. segment/record.hpp frames them, and docs/internals/formats.md has their
// grammar.
#pragma once

#include <libraft/entry.hpp>
#include <libraft/identity.hpp>
#include <libraft/storage.hpp>
#include <libraft/types.hpp>

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "storage/segment/record.hpp"

namespace libraft::storage::shared {

/// The version of a segment with Layout::packed. It is at the place of kFormatVersion, so that each of the two storages
/// refuses the files of the other.
inline constexpr std::uint64_t kSharedLogVersion = 7;
/// The version of a segment with Layout::aligned.
inline constexpr std::uint64_t kAlignedSharedLogVersion = 9;

inline constexpr RecordType kStateRecord{80};    ///< everything about a group except its entries
inline constexpr RecordType kChangeRecord{81};   ///< a WriteBatch, or a part of a large one
inline constexpr RecordType kCopyRecord{82};     ///< a new place for entries
inline constexpr RecordType kRemovalRecord{83};  ///< the tombstone of a group

/// Returns true for the types of all records but the first one of a segment.
constexpr bool follows_head(RecordType type) {
  return (type >= kStateRecord && type <= kRemovalRecord) || type == kPaddingRecord;
}

/// A record takes no further entry beyond this size, because a read verifies whole records.
inline constexpr std::size_t kRecordBytesGoal = 64u << 10;

inline constexpr std::string_view kInvalidRecord = "the data of the record is invalid";

/// One life of a group, from its format to its removal. A log never uses a generation twice.
struct Owner {
  GroupId group;
  std::uint64_t generation = 0;

  friend auto operator<=>(const Owner&, const Owner&) = default;
};

[[nodiscard]] inline Owner owner_of(const Record& record) {
  return {GroupId{record.id.index.value}, record.id.term.value};
}

struct EntryView {
  LogId id;
  EntryKind kind = EntryKind::noop;
  std::string_view data;
};

struct StoredConfiguration {
  LogId at;
  std::string encoded;
};

/// Invariant: `term_runs` has the last entry of each term after `start`.
struct GroupState {
  Identity identity;
  HardState hard_state;
  LogId start;
  LogLoss loss;
  std::string genesis;  ///< encoded, which takes less memory
  std::string memo;
  std::vector<LogId> term_runs;
  std::vector<StoredConfiguration> configurations;  ///< of the entries after `start`

  [[nodiscard]] LogId last() const { return term_runs.empty() ? start : term_runs.back(); }
  /// Notes the next entry of the log.
  void append(const EntryView& entry) {
    if (term_runs.empty() || term_runs.back().term != entry.id.term) term_runs.emplace_back();
    term_runs.back() = entry.id;
    if (entry.kind == EntryKind::configuration) configurations.push_back({entry.id, std::string(entry.data)});
  }
  void truncate(LogIndex from);
  void start_after(const LogId& new_start);
  [[nodiscard]] bool has_entry(const LogId& id) const;
};

/// A group in the manifest.
struct ListedGroup {
  std::uint64_t generation = 0;
  GroupState state;
};
using ListedGroups = std::map<GroupId, ListedGroup>;

/// Each adds an item of the manifest to `items`.
void list_group(const Owner& owner, const GroupState& state, std::string& items);
void list_removal(GroupId group, std::string& items);
/// Applies the items to `groups`.
[[nodiscard]] bool decode_listed(std::string_view items, ListedGroups& groups);

/// The data of a change or a copy. It points into the record.
struct Change {
  std::optional<HardState> hard_state;
  std::optional<LogIndex> truncate_from;
  std::optional<LogId> new_start;
  std::vector<EntryView> entries;
};

[[nodiscard]] bool decode_state(std::string_view data, GroupState& state);
[[nodiscard]] bool decode_change(std::string_view data, Change& change);

/// What the index needs of a record, beside the Change of a change or a copy.
struct RecordFacts {
  RecordType type{};
  Owner owner;
  std::uint64_t data_bytes = 0;
  std::string_view state = {};  ///< the data of a state record
  LogIndex first = {};          ///< the first entry of a change or a copy
  std::uint64_t count = 0;      ///< of its entries

  [[nodiscard]] bool has_change() const { return type == kChangeRecord || type == kCopyRecord; }
};

/// Adds the hint for a record to `items`. It keeps only the entries that leave a trace in a GroupState.
void add_hint(const RecordFacts& facts, const Change& change, std::string& items);
/// Decodes and removes the first hint. The results point into `items`.
[[nodiscard]] bool take_hint(std::string_view& items, RecordFacts& facts, Change& change);

/// The records of one write, before their place in the log is known.
class Draft {
 public:
  struct Record {
    RecordType type{};
    Owner owner;
    std::size_t begin = 0;  ///< of its data
    std::size_t end = 0;
  };

  void add_state(const Owner& owner, const GroupState& state);
  /// Adds as many records as the entries need, and none for an empty batch.
  void add_change(const Owner& owner, const WriteBatch& batch);
  /// Extends the last record if it is a copy that ends before this entry.
  void add_copy(const Owner& owner, const EntryView& entry);
  void add_removal(const Owner& owner) { begin(kRemovalRecord, owner); }
  /// Removes all records after the first `count`.
  void keep_first(std::size_t count);
  void clear();

  [[nodiscard]] const std::vector<Record>& records() const { return records_; }
  [[nodiscard]] std::string_view data(const Record& record) const {
    return std::string_view(data_).substr(record.begin, record.end - record.begin);
  }
  /// The size of the records in a file, or a little more.
  [[nodiscard]] std::uint64_t bytes() const { return data_.size() + records_.size() * (kHeaderBytes + kAlignment - 1); }

 private:
  void begin(RecordType type, const Owner& owner);
  void add_entry(RecordType type, const Owner& owner, const EntryView& entry, bool continues);

  std::string data_;
  std::vector<Record> records_;
  LogIndex next_;  // the entry that would continue the last record; zero if it has no entries
};

}  // namespace libraft::storage::shared
