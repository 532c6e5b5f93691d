#include "storage/shared/records.hpp"

#include <algorithm>
#include <utility>

#include "storage/varint.hpp"

namespace libraft::shared {
namespace {

// The parts of a change.
constexpr std::uint64_t kHasHardState = 1;
constexpr std::uint64_t kHasTruncation = 2;
constexpr std::uint64_t kHasStart = 4;

constexpr std::size_t kDraftBytesKept = 8u << 20;

void put(std::string& out, std::uint64_t number) {
  storage::put_varint(out, number);
}

void put(std::string& out, std::string_view text) {
  put(out, std::uint64_t{text.size()});
  out += text;
}

void put(std::string& out, const LogId& id) {
  put(out, id.index.value);
  put(out, id.term.value);
}

void put(std::string& out, const HardState& state) {
  put(out, state.term.value);
  put(out, std::uint64_t{state.vote ? 1u : 0u});
  if (state.vote) put(out, state.vote->value);
}

void put(std::string& out, const GroupState& state) {
  const Identity& identity = state.identity;
  for (const std::uint64_t number :
       {identity.cluster.value, identity.group.value, identity.node.value, identity.incarnation.value}) {
    put(out, number);
  }
  put(out, state.hard_state);
  put(out, state.start);
  put(out, state.loss.last);
  put(out, std::uint64_t{state.loss.is_suspected ? 1u : 0u});
  put(out, state.genesis);
  put(out, state.memo);
  put(out, std::uint64_t{state.term_runs.size()});
  for (const LogId& run : state.term_runs) put(out, run);
  put(out, std::uint64_t{state.configurations.size()});
  for (const StoredConfiguration& configuration : state.configurations) {
    put(out, configuration.at);
    put(out, configuration.encoded);
  }
}

/// `Batch` is a WriteBatch or a Change.
template <class Batch>
void put_parts(std::string& out, const Batch& batch) {
  put(out, (batch.hard_state ? kHasHardState : 0) | (batch.truncate_from ? kHasTruncation : 0) |
               (batch.new_start ? kHasStart : 0));
  if (batch.hard_state) put(out, *batch.hard_state);
  if (batch.truncate_from) put(out, batch.truncate_from->value);
  if (batch.new_start) put(out, *batch.new_start);
}

/// Invariant: after the first error, is_valid() stays false and nothing is left to read.
class FieldReader {
 public:
  explicit FieldReader(std::string_view data) : rest_(data) {}

  [[nodiscard]] bool is_valid() const { return is_valid_; }
  [[nodiscard]] bool is_at_end() const { return rest_.empty(); }
  [[nodiscard]] std::string_view rest() const { return rest_; }

  std::uint64_t number() {
    std::uint64_t value = 0;
    if (storage::take_varint(rest_, value)) return value;
    fail();
    return 0;
  }
  std::string_view text() {
    const std::uint64_t size = number();
    if (size <= rest_.size()) return std::exchange(rest_, rest_.substr(size)).substr(0, size);
    fail();
    return {};
  }
  LogId id() { return {LogIndex{number()}, Term{number()}}; }
  HardState hard_state() {
    HardState state{Term{number()}, std::nullopt};
    if (number() != 0) state.vote = NodeId{number()};
    return state;
  }
  /// Reads everything of a change except its entries.
  void parts(Change& change) {
    const std::uint64_t parts = number();
    if (parts > (kHasHardState | kHasTruncation | kHasStart)) fail();
    change.hard_state.reset();
    change.truncate_from.reset();
    change.new_start.reset();
    change.entries.clear();
    if ((parts & kHasHardState) != 0) change.hard_state = hard_state();
    if ((parts & kHasTruncation) != 0) change.truncate_from = LogIndex{number()};
    if ((parts & kHasStart) != 0) change.new_start = id();
  }

 private:
  void fail() {
    is_valid_ = false;
    rest_ = {};
  }

  std::string_view rest_;
  bool is_valid_ = true;
};

}  // namespace

void GroupState::truncate(LogIndex from) {
  std::vector<LogId>& runs = term_runs;
  const auto first_of_last_run = [&] { return next(runs.size() == 1 ? start.index : runs.end()[-2].index); };
  while (!runs.empty() && first_of_last_run() >= from) runs.pop_back();
  if (!runs.empty()) runs.back().index = std::min(runs.back().index, previous(from));
  std::erase_if(configurations, [from](const StoredConfiguration& each) { return each.at.index >= from; });
}

void GroupState::start_after(const LogId& new_start) {
  start = new_start;
  std::erase_if(term_runs, [this](const LogId& run) { return run.index <= start.index; });
  std::erase_if(configurations, [this](const StoredConfiguration& each) { return each.at.index <= start.index; });
}

bool GroupState::has_entry(const LogId& id) const {
  const auto run = std::partition_point(term_runs.begin(), term_runs.end(),
                                        [&id](const LogId& end) { return end.index < id.index; });
  return id.index > start.index && run != term_runs.end() && run->term == id.term;
}

void list_group(const Owner& owner, const GroupState& state, std::string& items) {
  std::string data;
  put(data, state);
  put(items, owner.group.value);
  put(items, owner.generation);
  put(items, data);
}

void list_removal(GroupId group, std::string& items) {
  put(items, group.value);
  put(items, std::uint64_t{0});
}

bool decode_listed(std::string_view items, ListedGroups& groups) {
  FieldReader in(items);
  while (!in.is_at_end()) {
    const GroupId id{in.number()};
    ListedGroup& group = groups[id];
    group.generation = in.number();
    if (group.generation == 0) {
      groups.erase(id);
    } else if (!decode_state(in.text(), group.state)) {
      return false;
    }
  }
  return in.is_valid();
}

bool decode_state(std::string_view data, GroupState& state) {
  FieldReader in(data);
  state = {};
  state.identity = {{in.number()}, {in.number()}, {in.number()}, {in.number()}};
  state.hard_state = in.hard_state();
  state.start = in.id();
  state.loss = {in.id(), in.number() != 0};
  state.genesis = in.text();
  state.memo = in.text();
  for (std::uint64_t count = in.number(); count > 0 && in.is_valid(); --count) {
    const LogId run = in.id();
    if (run.index <= state.last().index) return false;
    state.term_runs.push_back(run);
  }
  for (std::uint64_t count = in.number(); count > 0 && in.is_valid(); --count) {
    const LogId at = in.id();
    state.configurations.push_back({at, std::string(in.text())});
  }
  return in.is_valid() && in.is_at_end();
}

bool decode_change(std::string_view data, Change& change) {
  FieldReader in(data);
  in.parts(change);
  if (in.is_at_end()) return in.is_valid();
  for (LogIndex index{in.number()}; !in.is_at_end(); index = next(index)) {
    const std::uint64_t kind = in.number();
    if (index == LogIndex{} || kind == 0 || kind > static_cast<std::uint64_t>(EntryKind::configuration)) return false;
    const Term term{in.number()};
    change.entries.push_back({{index, term}, static_cast<EntryKind>(kind), in.text()});
  }
  return in.is_valid();
}

void summarize(const RecordFacts& facts, const Change& change, std::string& items) {
  put(items, static_cast<std::uint64_t>(facts.type));
  put(items, facts.owner.group.value);
  put(items, facts.owner.generation);
  put(items, facts.data_bytes);
  if (facts.type == kStateRecord) put(items, facts.state);
  if (!facts.has_change()) return;
  put_parts(items, change);
  put(items, facts.count);
  if (facts.count == 0) return;
  put(items, facts.first.value);
  for (auto entry = change.entries.begin(); entry != change.entries.end(); ++entry) {
    const bool is_configuration = entry->kind == EntryKind::configuration;
    if (!is_configuration && entry + 1 != change.entries.end() && entry[1].id.term == entry->id.term) continue;
    put(items, entry->id.index.value - facts.first.value);
    put(items, entry->id.term.value);
    put(items, is_configuration ? entry->data : std::string_view{});
  }
}

bool take_summarized(std::string_view& items, RecordFacts& facts, Change& change) {
  FieldReader in(items);
  facts = {static_cast<wal::RecordType>(in.number()), {GroupId{in.number()}, in.number()}, in.number()};
  if (!follows_head(facts.type) || facts.data_bytes > UINT32_MAX) return false;
  if (facts.type == kStateRecord) facts.state = in.text();
  if (facts.has_change()) {
    in.parts(change);
    facts.count = in.number();
    if (facts.count != 0) facts.first = LogIndex{in.number()};
  }
  for (std::uint64_t passed = 0; passed < facts.count;) {
    const std::uint64_t position = in.number();
    const LogId id{LogIndex{facts.first.value + position}, Term{in.number()}};
    const std::string_view configuration = in.text();
    if (!in.is_valid() || position < passed || position >= facts.count) return false;
    change.entries.push_back(
        {id, configuration.empty() ? EntryKind::command : EntryKind::configuration, configuration});
    passed = position + 1;
  }
  items = in.rest();
  return in.is_valid() && facts.count <= facts.data_bytes;
}

void Draft::add_state(const Owner& owner, const GroupState& state) {
  begin(kStateRecord, owner);
  put(data_, state);
  records_.back().end = data_.size();
}

void Draft::add_change(const Owner& owner, const WriteBatch& batch) {
  if (!batch.hard_state && !batch.truncate_from && !batch.new_start && batch.entries.empty()) return;
  begin(kChangeRecord, owner);
  put_parts(data_, batch);
  records_.back().end = data_.size();
  for (const Entry& entry : batch.entries) {
    add_entry(kChangeRecord, owner, {entry.id, entry.kind, entry.data.view()}, true);
  }
}

void Draft::add_copy(const Owner& owner, const EntryView& entry) {
  const bool continues = !records_.empty() && records_.back().type == kCopyRecord && records_.back().owner == owner &&
                         next_ == entry.id.index;
  add_entry(kCopyRecord, owner, entry, continues);
}

void Draft::keep_first(std::size_t count) {
  records_.resize(count);
  data_.resize(records_.empty() ? 0 : records_.back().end);
  next_ = {};
}

void Draft::clear() {
  if (data_.capacity() > kDraftBytesKept) std::string().swap(data_);
  data_.clear();
  records_.clear();
}

void Draft::begin(wal::RecordType type, const Owner& owner) {
  records_.push_back({type, owner, data_.size(), data_.size()});
  next_ = {};
}

void Draft::add_entry(wal::RecordType type, const Owner& owner, const EntryView& entry, bool continues) {
  if (!continues || data_.size() - records_.back().begin >= kRecordBytesGoal) {
    begin(type, owner);
    put(data_, std::uint64_t{0});  // no other parts
  }
  if (next_ == LogIndex{}) put(data_, entry.id.index.value);
  put(data_, static_cast<std::uint64_t>(entry.kind));
  put(data_, entry.id.term.value);
  put(data_, entry.data);
  next_ = next(entry.id.index);
  records_.back().end = data_.size();
}

}  // namespace libraft::shared
