#include "host/data/replica_copy.hpp"

#include "base/little_endian.hpp"
#include "host/data/folders.hpp"
#include "routing/replicas.hpp"
#include "storage/survivor.hpp"

#include <libraft/codec.hpp>

#include <fmt/format.h>

#include <algorithm>

namespace libraft::hosting {
namespace {

std::unique_ptr<Storage> storage_of(const ReplicaStore& store, const SetAsideRecord& record) {
  return store.logs()->log_of(record.group, record.occupant).storage(record.group);
}

void describe_copy(const Damage& found, SetAsideRecord& record) {
  record.last = storage::survivor_of(found).last;
  record.is_damaged = !found.description.empty();
  if (record.founder == Incarnation{} && !found.state.configurations.empty())
    record.founder = found.state.configurations.back().value.founder;
}

/// The placement group has a wal_storage already. Its files are copied as they are, with any damage.
Expected<> copy_placement(const ReplicaStore& store, const std::string& folder, SetAsideRecord& record) {
  FileSystem& files = store.files();
  const Result<std::vector<std::string>> names = names_in(files, store.placement_folder());
  if (!names) return failure_of(names.error(), store.placement_folder());
  std::error_code error = files.create_directories(folder);
  for (const std::string& name : *names) {
    if (!error) error = copy_file(files, store.placement_folder() + '/' + name, fmt::format("{}/{}", folder, name));
  }
  if (!error) error = files.sync_directory(folder);
  if (error) return failure_of(error, folder);
  const std::unique_ptr<Storage> copy = store.wal(folder);
  const Expected<storage::OldData> old = storage::open_old_data(*copy, true);
  if (old) describe_copy(old->found, record);
  if (old || old.error().error == errc::not_formatted) return {};
  record.is_damaged = true;
  return old.error().error == errc::corrupt_data ? Expected<>() : std::unexpected(old.error());
}

class GroupCopy {
 public:
  GroupCopy(const ReplicaStore& store, const std::string& folder, SetAsideRecord& record)
      : store_(store), folder_(folder), record_(record), from_(storage_of(store, record)) {}

  Expected<> run() {
    const Expected<storage::OldData> old = storage::open_old_data(*from_, true);
    if (!old) return std::unexpected(old.error());
    salvage_ = old->salvage;
    describe_copy(old->found, record_);
    if (auto done = copy_intact_part(old->found.state); !done) return done;
    const std::error_code error = record_.is_damaged ? copy_rest(old->found) : std::error_code{};
    return error ? failure_of(error, folder_) : Expected<>();
  }

 private:
  [[nodiscard]] Result<std::vector<Entry>> read(LogIndex first, LogIndex last) {
    return salvage_ != nullptr ? salvage_->read(first, last, storage::kCopyBytes)
                               : from_->read(first, last, storage::kCopyBytes);
  }

  Expected<> copy_intact_part(const RecoveredState& state) {
    const std::unique_ptr<Storage> to = store_.wal(folder_, state.log_bytes);
    const bool has_genesis = !state.configurations.empty() && state.configurations.front().at == LogId{};
    WriteBatch votes;
    votes.hard_state = state.hard_state;
    std::error_code error = to->open().error();
    if (!error) error = to->format(state.identity, has_genesis ? state.configurations.front().value : Configuration());
    if (!error) error = to->write(votes);
    if (error) return storage::failed_in(*to, error, "the copy could not be written");
    LogIndex copied;
    if (state.snapshot) {
      const auto reader = salvage_ != nullptr ? salvage_->snapshot() : from_->newest_snapshot();
      if (!reader) return storage::failed_in(*from_, reader.error(), "the snapshot could not be opened");
      if (auto done = storage::copy_snapshot(**reader, *state.snapshot, {*from_, *to}); !done) return done;
      copied = state.snapshot->last.index;
    }
    while (copied < record_.last.index) {
      const Result<std::vector<Entry>> entries = read(next(copied), record_.last.index);
      if (!entries) return storage::failed_in(*from_, entries.error(), "the log could not be read");
      WriteBatch batch;
      batch.entries = *entries;
      if (error = to->write(batch); error) return storage::failed_in(*to, error, "the copy could not be written");
      copied = entries->back().id.index;
    }
    return {};
  }

  std::error_code copy_rest(const Damage& found) {
    FileSystem& files = store_.files();
    const std::vector<std::string> snapshots = store_.logs()->snapshot_files(record_.group, record_.occupant);
    if (!found.state.snapshot && !snapshots.empty()) {
      if (const auto error = copy_file(files, snapshots.back(), folder_ + "/snapshot.damaged")) return error;
    }
    const auto file = files.open(folder_ + "/entries.damaged", OpenMode::create_or_truncate);
    if (!file) return file.error();
    std::uint64_t offset = 0;
    for (LogIndex first = next(std::max(record_.last.index, found.state.start.index));
         first <= found.state.last.index;) {
      const auto gap = std::find_if(found.unreadable.begin(), found.unreadable.end(),
                                    [first](const IndexRange& range) { return range.last >= first; });
      if (gap != found.unreadable.end() && gap->first <= first) {
        first = next(gap->last);
        continue;
      }
      const Result<std::vector<Entry>> entries =
          read(first, gap == found.unreadable.end() ? found.state.last.index : LogIndex{gap->first.value - 1});
      if (!entries) return entries.error();
      std::string block(sizeof(offset), '\0');
      encode(Entries(*entries), block);
      base::put_number(block.data(), block.size() - sizeof(offset));
      if (const auto error = (*file)->write_at(offset, block)) return error;
      offset += block.size();
      first = next(entries->back().id.index);
    }
    const std::error_code error = (*file)->sync();
    return error ? error : files.sync_directory(folder_);
  }

  const ReplicaStore& store_;
  const std::string& folder_;
  SetAsideRecord& record_;
  const std::unique_ptr<Storage> from_;
  Salvage* salvage_ = nullptr;
};

}  // namespace

Expected<> copy_replica(const ReplicaStore& store, const std::string& folder, SetAsideRecord& record) {
  return record.group == routing::kPlacementGroup ? copy_placement(store, folder, record)
                                                  : GroupCopy(store, folder, record).run();
}

ReplicaExtent measure_replica(const ReplicaStore& store, const SetAsideRecord& record) {
  if (record.group == routing::kPlacementGroup) return {bytes_in(store.files(), store.placement_folder()), {}};
  const std::unique_ptr<Storage> replica = storage_of(store, record);
  const Expected<storage::OldData> old = storage::open_old_data(*replica, true);
  if (!old) return {};
  const RecoveredState& state = old->found.state;
  return {state.log_bytes + (state.snapshot ? state.snapshot->size : 0), storage::survivor_of(old->found).last};
}

}  // namespace libraft::hosting
