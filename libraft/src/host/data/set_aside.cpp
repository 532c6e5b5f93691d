#include "host/data/set_aside.hpp"

#include "base/descent.hpp"
#include "base/digest.hpp"
#include "host/data/folders.hpp"
#include "host/data/replica_copy.hpp"
#include "routing/replicas.hpp"

#include <libraft/storage/recover_cluster.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <tuple>
#include <utility>

namespace libraft::hosting {
namespace {

using placement::ReplicaFacts;
using placement::verdict_on;

constexpr std::string_view kRecordSuffix = ".record";
constexpr std::string_view kDiscardedSuffix = ".discarded";
constexpr std::size_t kRecordBytesMax = 1u << 20;

std::string id_of(std::string_view prefix, std::uint64_t number) {
  return fmt::format("{}-{:08x}", prefix, number & 0xffffffffu);
}

Tombstones::Log log_of(const SetAsideRecord& record) {
  return record.is_forked ? Tombstones::Log::forked : Tombstones::Log::plain;
}

}  // namespace

std::string name_of(GroupId group) {
  return group == routing::kPlacementGroup ? "the placement group" : fmt::format("group {}", group.value);
}

// The start.

Expected<> SetAside::open() {
  FileSystem& files = store_.files();
  for (const std::string& path : store_.logs()->lost_logs()) {
    Item item;
    item.id = id_of("log", base::digest64(path));
    item.bytes = bytes_in(files, path) + bytes_in(files, path + "/snapshots");
    item.record.step = Step::kept;
    item.record.reason = fmt::format("the log in {} could not be opened", path);
    item.lost_log = path;
    lost_logs_.push_back(std::move(item));
  }
  const Result<std::vector<std::string>> names = names_in(files, folder_);
  if (!names) return failure_of(names.error(), folder_);
  for (const std::string& name : *names) {
    const bool is_record = name.ends_with(kRecordSuffix) || name.ends_with(kDiscardedSuffix);
    if (auto done = is_record ? read(name) : Expected<>(); !done) return done;
  }
  // A failure keeps only its group from starting.
  for (const GroupId group : unsettled()) {
    if (const auto done = settle(group); !done) log(setup_, LogLevel::error, done.error().reason);
  }
  for (const GroupId group : store_.logs()->repeated()) {
    if (auto done = choose_among_repeated(group); !done) return done;
  }
  if (const std::size_t count = items().size(); count != 0)
    log(setup_, LogLevel::warning, fmt::format("this host keeps replicas that are set aside: {}", count));
  return {};
}

Expected<> SetAside::read(const std::string& name) {
  const std::string path = fmt::format("{}/{}", folder_, name);
  const Result<std::string> bytes = read_file(store_.files(), path, kRecordBytesMax);
  if (!bytes && bytes.error() != std::errc::io_error) return failure_of(bytes.error(), path);
  Item item;
  item.id = name.substr(0, name.rfind('.'));
  if (std::optional<SetAsideRecord> record = bytes ? decode_record(*bytes) : std::nullopt) {
    item.record = *std::move(record);
  } else {
    static_cast<void>(std::from_chars(name.data(), name.data() + name.size(), item.record.group.value));
    item.record.step = Step::kept;
    item.record.is_damaged = true;
    item.record.reason = fmt::format("its record {} cannot be read", path);
  }
  if (name.ends_with(kDiscardedSuffix)) item.record.step = Step::discarded;
  last_sequence_ = std::max(last_sequence_, item.record.sequence);
  item.bytes = bytes_in(store_.files(), folder_of(item)) + bytes_in(store_.files(), replay_folder_of(item));
  show(item);
  return {};
}

/// Each replica has its own incarnation, so the group is safe with any of them. The newest log serves it best.
Expected<> SetAside::choose_among_repeated(GroupId group) {
  std::vector<std::pair<LogId, Incarnation>> replicas;
  for (const Incarnation replica : store_.replicas_of(group)) {
    std::string reason;
    const Result<Survivor> found = inspect_survivor(*store_.logs()->log_of(group, replica).storage(group), &reason);
    if (!found) return failure_of(found.error(), name_of(group) + " is in several folders, and cannot be read", reason);
    replicas.emplace_back(found->last, replica);
  }
  std::sort(replicas.begin(), replicas.end());
  for (std::size_t i = 0; i + 1 < replicas.size(); ++i) {
    const SetAsideRecord record{.group = group, .occupant = replicas[i].second};
    if (auto done = add(record, verdict_on({ReplicaFacts::kRepeated})); !done) return done;
  }
  return {};
}

// Setting aside.

Expected<> SetAside::add(SetAsideRecord record, const placement::Verdict& verdict) {
  const GroupId group = record.group;
  Expected<> done = add_unlisted(std::move(record), verdict);
  list(group);
  return done;
}

Expected<> SetAside::add_unlisted(SetAsideRecord record, const placement::Verdict& verdict) {
  if (auto done = settle(record.group); !done) return done;
  const std::vector<Incarnation> stored = store_.replicas_of(record.group);
  if (stored.empty()) return {};
  if (record.occupant == Incarnation{}) record.occupant = stored.front();
  record.reason = verdict.reason;
  record.is_forked = verdict.fate == placement::Fate::forked;
  Item item{.id = id_of(std::to_string(record.group.value), process_.draw()), .record = record, .is_listed = false};
  {
    const std::lock_guard lock(mutex_);
    item.record.sequence = ++last_sequence_;
  }
  show(item);
  return settle(std::move(item));
}

void SetAside::list(GroupId group) {
  const std::lock_guard lock(mutex_);
  if (!items_.contains(group)) return;
  for (Item& item : items_.at(group)) item.is_listed = true;
}

Expected<> SetAside::settle(GroupId group) {
  for (Item& item : items_of(group)) {
    if (auto done = settle(std::move(item)); !done) return done;
  }
  return {};
}

Expected<> SetAside::settle(Item item) {
  const SetAsideRecord& record = item.record;
  Expected<> done;
  if (record.step == Step::stopped) done = copy(item);
  if (!done && item.last_in_place == LogId{}) {
    // An operator who needs room must not take the replica for empty.
    const ReplicaExtent extent = measure_replica(store_, record);
    item.bytes = extent.bytes;
    item.last_in_place = extent.last;
    show(item);
  }
  if (done && (record.step == Step::copied || record.step == Step::recovering)) {
    done = write(item, record.step);
    if (done) done = store_.remove(record.group, record.occupant);
    if (done) done = judge(item, false);
  }
  if (done && record.step == Step::recovered) done = judge(item, true);
  if (done && record.step == Step::discarded) done = erase(item);
  if (done) return {};
  return failure_of(done.error(), name_of(record.group) + " could not be set aside");
}

Expected<> SetAside::judge(Item& item, bool is_contained) {
  const SetAsideRecord& record = item.record;
  const placement::Verdict verdict =
      verdict_on(ReplicaFacts{ReplicaFacts::kCopied}
                     .with(ReplicaFacts::kEmpty, record.last == LogId{} && !record.has_state)
                     .with(ReplicaFacts::kDamaged, record.is_damaged)
                     .with(ReplicaFacts::kContained, is_contained));
  if (verdict.fate != placement::Fate::deleted) return write(item, Step::kept);
  log(setup_, LogLevel::info,
      fmt::format("deleted the replica of {}, because {}", name_of(record.group), verdict.reason));
  return write(item, Step::discarded);
}

Expected<> SetAside::copy(Item& item) {
  SetAsideRecord& record = item.record;
  // Its folder is missing. If that returns, the replica is judged again.
  if (!placement::contains(store_.replicas_of(record.group), record.occupant)) return write(item, Step::discarded);
  if (auto done = tombstones_.add_for(*store_.logs(), {&record.group, 1}, log_of(record)); !done) return done;
  if (auto done = write(item, Step::stopped); !done) return done;
  if (const auto error = remove_folder(store_.files(), folder_of(item))) return failure_of(error, folder_of(item));
  if (auto done = copy_replica(store_, folder_of(item), record); !done) {
    static_cast<void>(remove_folder(store_.files(), folder_of(item)));  // the volume may be full
    return done;
  }
  item.bytes = bytes_in(store_.files(), folder_of(item));
  record.step = Step::copied;
  show(item);
  if (record.last != LogId{} || record.is_damaged || record.has_state) {
    log(setup_, LogLevel::warning,
        fmt::format("set the replica of {} aside as {}, with {} bytes, because {}", name_of(record.group), item.id,
                    item.bytes, record.reason));
  }
  return {};
}

/// After an error, the disk may have either step. So the group stays unsettled, and the next attempt writes again.
Expected<> SetAside::write(Item& item, Step step) {
  SetAsideRecord record = item.record;
  record.step = step;
  if (step != Step::discarded) {  // see erase()
    std::error_code error = store_.files().create_directories(folder_);
    if (!error)
      error = replace_file(store_.files(), folder_, item.id + std::string(kRecordSuffix), encode_record(record));
    if (error) return failure_of(error, folder_);
  }
  item.record.step = step;
  show(item);
  return {};
}

void SetAside::show(const Item& item) {
  const std::lock_guard lock(mutex_);
  std::vector<Item>& items = items_[item.record.group];
  std::erase_if(items, [&item](const Item& each) { return each.id == item.id; });
  const auto is_later = [&item](const Item& each) { return each.record.sequence > item.record.sequence; };
  items.insert(std::find_if(items.begin(), items.end(), is_later), item);
}

// Uses of a copy.

Expected<> SetAside::recover(SetAsideRecord record, Incarnation founder, placement::Branch& branch) {
  const GroupId group = record.group;
  Expected<> done = add_unlisted(std::move(record), verdict_on({ReplicaFacts::kRecoveryBegins}));
  if (done) done = recover(group, founder, branch);
  list(group);
  return done;
}

Expected<> SetAside::recover(GroupId group, Incarnation founder, placement::Branch& branch) {
  std::vector<Item> items = items_of(group);
  std::erase_if(items, [founder](const Item& each) {
    return each.record.last == LogId{} || !base::supersedes(founder, each.record.founder);
  });
  if (items.empty()) return failed(errc::invalid_argument, "this host has no usable data of " + name_of(group));
  const auto rank_of = [](const Item& each) { return std::tuple(!each.record.is_forked, each.record.last); };
  Item item = *std::max_element(items.begin(), items.end(),
                                [&](const Item& a, const Item& b) { return rank_of(a) < rank_of(b); });
  item.record.occupant = group == routing::kPlacementGroup ? Incarnation{} : founder;
  item.record.step = Step::recovering;
  item.record.reason = placement::kRecoveryReason;
  show(item);
  Expected<> done = write(item, Step::recovering);
  const std::string source = item.record.is_replayed ? replay_folder_of(item) : folder_of(item);
  if (done) done = store_.recover(*store_.wal(source), *store_.storage(group), founder);
  if (!done) {
    static_cast<void>(settle(group));
    return done;
  }
  // From here on, the new history may be the only copy. A failure must not lead back to the step that undoes it.
  item.record.step = Step::recovered;
  branch = {item.record.founder, item.record.last};
  if (item.record.is_damaged) item.record.reason = "it is damaged, and a recovery has taken only its intact beginning";
  show(item);
  return settle(std::move(item));
}

Expected<std::unique_ptr<Storage>> SetAside::replay(const std::string& id) {
  Item item = find(id).value();
  const std::string folder = replay_folder_of(item);
  Expected<> done;
  if (!item.record.is_replayed) {
    if (const auto error = remove_folder(store_.files(), folder)) done = failure_of(error, folder);
    // It keeps the founder, so that a restore of its backup names the right parent.
    const Incarnation founder =
        item.record.founder != Incarnation{} ? item.record.founder : Incarnation{process_.draw()};
    if (done) done = store_.recover(*store_.wal(folder_of(item)), *store_.wal(folder, item.bytes), founder);
    item.record.is_replayed = true;
    item.bytes += bytes_in(store_.files(), folder);
    if (done) done = write(item, Step::kept);
  }
  if (!done) return std::unexpected(done.error());
  return store_.wal(folder);
}

Expected<> SetAside::free_place_of(const Item& item) {
  const SetAsideRecord& record = item.record;
  if (record.step != Step::stopped || record.group == GroupId{}) return settle(record.group);
  // Without room for a tombstone, the replica counts as a lost disk.
  Expected<> written = tombstones_.add_for(*store_.logs(), {&record.group, 1}, log_of(record));
  if (!written && written.error().error != errc::no_space) return written;
  return store_.remove(record.group, record.occupant);
}

Expected<> SetAside::discard(Item item, const placement::Verdict& verdict) {
  if (item.lost_log.empty()) {
    Expected<> done = write(item, Step::discarded);
    if (done) done = erase(item);
    if (!done) return done;
  } else {
    std::error_code error = remove_folder(store_.files(), item.lost_log + "/snapshots");
    if (!error) error = remove_folder(store_.files(), item.lost_log);
    if (error) return failure_of(error, item.lost_log);
    const std::lock_guard lock(mutex_);
    std::erase_if(lost_logs_, [&item](const Item& each) { return each.id == item.id; });
  }
  log(setup_, LogLevel::warning, fmt::format("deleted {}, which was set aside, because {}", item.id, verdict.reason));
  return {};
}

/// The step `discarded` is another name of the record, because a full volume has no room for a new one.
Expected<> SetAside::erase(const Item& item) {
  FileSystem& files = store_.files();
  const std::string discarded = folder_of(item) + std::string(kDiscardedSuffix);
  std::error_code error = files.create_directories(folder_);
  if (!error) error = files.rename(folder_of(item) + std::string(kRecordSuffix), discarded);
  if (!error || error == std::errc::no_such_file_or_directory) error = files.sync_directory(folder_);
  if (!error) error = remove_folder(files, replay_folder_of(item));
  if (!error) error = remove_folder(files, folder_of(item));
  if (!error) error = files.remove(discarded);
  if (!error) error = files.sync_directory(folder_);
  if (error) return failure_of(error, folder_of(item) + " could not be deleted");
  const std::lock_guard lock(mutex_);
  std::vector<Item>& items = items_[item.record.group];
  std::erase_if(items, [&item](const Item& each) { return each.id == item.id; });
  if (items.empty()) items_.erase(item.record.group);
  return {};
}

// What there is.

void SetAside::note_in_the_way(GroupId group) {
  const std::lock_guard lock(mutex_);
  items_.at(group).back().is_in_the_way = true;
}

std::vector<SetAside::Item> SetAside::items() const {
  const std::lock_guard lock(mutex_);
  std::vector<Item> all = lost_logs_;
  for (const auto& [group, items] : items_) all.insert(all.end(), items.begin(), items.end());
  return all;
}

std::vector<SetAside::Item> SetAside::listed() const {
  std::vector<Item> all = items();
  std::erase_if(all, [](const Item& each) { return !each.is_listed || each.record.step == Step::discarded; });
  return all;
}

std::vector<SetAside::Item> SetAside::items_of(GroupId group) const {
  const std::lock_guard lock(mutex_);
  const auto found = items_.find(group);
  return found == items_.end() ? std::vector<Item>() : found->second;
}

std::optional<SetAside::Item> SetAside::find(std::string_view id) const {
  for (Item& item : items()) {
    if (item.id == id) return std::move(item);
  }
  return std::nullopt;
}

std::vector<GroupId> SetAside::unsettled() const {
  const std::lock_guard lock(mutex_);
  std::vector<GroupId> groups;
  for (const auto& [group, items] : items_) {
    if (std::any_of(items.begin(), items.end(), [](const Item& each) { return each.record.step != Step::kept; }))
      groups.push_back(group);
  }
  return groups;
}

bool SetAside::has_lost_log() const {
  const std::lock_guard lock(mutex_);
  return !lost_logs_.empty();
}

bool SetAside::is_needed_by_recovery(const Item& item) const {
  const SetAsideRecord& record = item.record;
  if (record.reason != placement::kRecoveryReason || record.step == Step::recovered || record.step == Step::discarded)
    return false;
  return record.step != Step::kept || store_.replicas_of(record.group).empty();
}

bool SetAside::owns_state(const Item& item) const {
  const GroupId group = item.record.group;
  return group != routing::kPlacementGroup && items_of(group).back().id == item.id && store_.replicas_of(group).empty();
}

}  // namespace libraft::hosting
