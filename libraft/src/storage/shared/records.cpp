#include "storage/shared/records.hpp"

#include <algorithm>
#include <utility>

#include "storage/segment/fields.hpp"

namespace libraft::storage::shared {
namespace {

// The parts of a change.
constexpr std::uint64_t kHasHardState = 1;
constexpr std::uint64_t kHasTruncation = 2;
constexpr std::uint64_t kHasStart = 4;

constexpr std::size_t kDraftBytesKept = 8u << 20;

void put_hard_state(VarintWriter& out, const HardState& state) {
  out.put(state.term.value, state.vote.has_value());
  if (state.vote) out.put(state.vote->value);
}

HardState take_hard_state(VarintReader& in) {
  HardState state{Term{in.number()}, std::nullopt};
  if (in.number() != 0) state.vote = NodeId{in.number()};
  return state;
}

void put_state(VarintWriter out, const GroupState& state) {
  out.put(state.identity);
  put_hard_state(out, state.hard_state);
  out.put(state.start, state.loss, state.genesis, state.memo, state.term_runs.size());
  for (const LogId& run : state.term_runs) out.put(run);
  out.put(state.configurations.size());
  for (const StoredConfiguration& each : state.configurations) out.put(each.at, each.encoded);
}

/// Writes everything of a WriteBatch or a Change except its entries.
template <class Batch>
void put_parts(VarintWriter out, const Batch& batch) {
  out.put((batch.hard_state ? kHasHardState : 0) | (batch.truncate_from ? kHasTruncation : 0) |
          (batch.new_start ? kHasStart : 0));
  if (batch.hard_state) put_hard_state(out, *batch.hard_state);
  if (batch.truncate_from) out.put(batch.truncate_from->value);
  if (batch.new_start) out.put(*batch.new_start);
}

void take_parts(VarintReader& in, Change& change) {
  const std::uint64_t parts = in.number();
  if (parts > (kHasHardState | kHasTruncation | kHasStart)) in.fail();
  change.hard_state = (parts & kHasHardState) != 0 ? std::optional(take_hard_state(in)) : std::nullopt;
  change.truncate_from = (parts & kHasTruncation) != 0 ? std::optional(LogIndex{in.number()}) : std::nullopt;
  change.new_start = (parts & kHasStart) != 0 ? std::optional(in.id()) : std::nullopt;
  change.entries.clear();
}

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
  put_state(VarintWriter(data), state);
  VarintWriter(items).put(owner.group.value, owner.generation, data);
}

void list_removal(GroupId group, std::string& items) {
  VarintWriter(items).put(group.value, std::uint64_t{0});
}

bool decode_listed(std::string_view items, ListedGroups& groups) {
  VarintReader in(items);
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
  VarintReader in(data);
  state = {in.identity(),          take_hard_state(in),    in.id(), in.loss(),
           std::string(in.text()), std::string(in.text()), {},      {}};
  in.list([&] {
    const LogId run = in.id();
    if (run.index <= state.last().index) in.fail();
    state.term_runs.push_back(run);
  });
  in.list([&] { state.configurations.push_back({in.id(), std::string(in.text())}); });
  return in.is_valid() && in.is_at_end();
}

bool decode_change(std::string_view data, Change& change) {
  VarintReader in(data);
  take_parts(in, change);
  if (in.is_at_end()) return in.is_valid();
  for (LogIndex index{in.number()}; !in.is_at_end(); index = next(index)) {
    const std::uint64_t kind = in.number();
    if (index == LogIndex{} || kind == 0 || kind > static_cast<std::uint64_t>(EntryKind::configuration)) return false;
    const Term term{in.number()};
    change.entries.push_back({{index, term}, static_cast<EntryKind>(kind), in.text()});
  }
  return in.is_valid();
}

void add_hint(const RecordFacts& facts, const Change& change, std::string& items) {
  VarintWriter out(items);
  out.put(static_cast<std::uint64_t>(facts.type), facts.owner.group.value, facts.owner.generation, facts.data_bytes);
  if (facts.type == kStateRecord) out.put(facts.state);
  if (!facts.has_change()) return;
  put_parts(out, change);
  out.put(facts.count);
  if (facts.count != 0) out.put(facts.first.value);
  for (auto entry = change.entries.begin(); entry != change.entries.end(); ++entry) {
    const bool is_configuration = entry->kind == EntryKind::configuration;
    if (!is_configuration && entry + 1 != change.entries.end() && entry[1].id.term == entry->id.term) continue;
    out.put(entry->id.index.value - facts.first.value, entry->id.term.value, is_configuration ? entry->data : "");
  }
}

bool take_hint(std::string_view& items, RecordFacts& facts, Change& change) {
  VarintReader in(items);
  facts = {static_cast<RecordType>(in.number()), {GroupId{in.number()}, in.number()}, in.number()};
  if (!follows_head(facts.type) || facts.data_bytes > UINT32_MAX) return false;
  if (facts.type == kStateRecord) facts.state = in.text();
  if (facts.has_change()) {
    take_parts(in, change);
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
  put_state(VarintWriter(data_), state);
  records_.back().end = data_.size();
}

void Draft::add_change(const Owner& owner, const WriteBatch& batch) {
  if (!batch.hard_state && !batch.truncate_from && !batch.new_start && batch.entries.empty()) return;
  begin(kChangeRecord, owner);
  put_parts(VarintWriter(data_), batch);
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

void Draft::begin(RecordType type, const Owner& owner) {
  records_.push_back({type, owner, data_.size(), data_.size()});
  next_ = {};
}

void Draft::add_entry(RecordType type, const Owner& owner, const EntryView& entry, bool continues) {
  VarintWriter out(data_);
  if (!continues || data_.size() - records_.back().begin >= kRecordBytesGoal) {
    begin(type, owner);
    out.put(std::uint64_t{0});  // no other parts
  }
  if (next_ == LogIndex{}) out.put(entry.id.index.value);
  out.put(static_cast<std::uint64_t>(entry.kind), entry.id.term.value, entry.data);
  next_ = next(entry.id.index);
  records_.back().end = data_.size();
}

}  // namespace libraft::storage::shared
