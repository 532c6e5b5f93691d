#include "placed/checks/stored_replicas.hpp"

#include "host/data/set_aside_record.hpp"
#include "storage/shared/shared_log.hpp"
#include "storage/survivor.hpp"

#include <libraft/storage/wal_storage.hpp>

#include <limits>
#include <utility>

namespace libraft::testkit::placed {
namespace {

class DiskReader {
 public:
  DiskReader(const HostImage& image, NodeId host) : image_(image), host_(host) {
    files_.restore(image.files);
    files_.crash(0);
  }

  std::vector<StoredReplica> read() {
    for (const std::string_view folder : {kFirstFolder, kSecondFolder, kMountPoint})
      read_log(std::string(folder) + "/log");
    const std::string folder = std::string(kFirstFolder) + "/set_aside/";
    constexpr std::string_view kSuffix = ".record";
    for (const std::string& path : files_.paths()) {
      if (!path.starts_with(folder) || !path.ends_with(kSuffix)) continue;
      const auto record = hosting::decode_record(files_.contents(path).value_or(""));
      if (!record || record->group == GroupId{} || record->step == hosting::SetAsideRecord::Step::stopped) continue;
      const std::string copy = path.substr(0, path.size() - kSuffix.size());
      read(*wal_storage(copy, {.files = &files_}),
           {host_, record->group, copy.substr(folder.size()), record->is_forked});
    }
    return std::move(replicas_);
  }

 private:
  void read_log(const std::string& folder) {
    const Result<bool> exists = files_.exists(folder);
    if (!exists || !*exists) return;
    SharedLogOptions options;
    options.files = &files_;
    options.segment_bytes = kLogSegmentBytes;
    const std::unique_ptr<storage::shared::DrivenLog> log = storage::shared::driven_log(folder, options);
    if (log->open()) return;
    for (const GroupId group : log->groups())
      read(*log->storage(group),
           {.host = host_, .group = group, .is_in_second_folder = folder.starts_with(kSecondFolder)});
  }

  void read(Storage& storage, StoredReplica replica) {
    const Expected<storage::OldData> old = storage::open_old_data(storage, true);
    if (!old) return;
    const RecoveredState& state = old->found.state;
    replica.incarnation = state.identity.incarnation;
    if (!state.configurations.empty()) {
      const Configuration& members = state.configurations.back().value;
      replica.founder = members.founder;
      replica.has_one_voter = members.voters.size() == 1 && members.outgoing_voters.empty();
    }
    LogIndex index = state.start.index;
    if (state.snapshot) {
      const auto reader = old->salvage != nullptr ? old->salvage->snapshot() : storage.newest_snapshot();
      const Result<Bytes> bytes = reader ? read_all(**reader, std::numeric_limits<std::size_t>::max()) : reader.error();
      index = state.snapshot->last.index;
      if (!bytes) return;
      replica.snapshot = state_in(bytes->view()).value_or(durable_state(replica.group, index));
    }
    for (const LogIndex last = storage::survivor_of(old->found).last.index; index < last;) {
      const Result<std::vector<Entry>> entries = old->salvage != nullptr
                                                     ? old->salvage->read(next(index), last, storage::kCopyBytes)
                                                     : storage.read(next(index), last, storage::kCopyBytes);
      if (!entries) break;
      for (const Entry& entry : *entries) {
        if (const auto write = write_in(entry.data.view())) replica.writes[entry.id] = *write;
        index = entry.id.index;
      }
    }
    replicas_.push_back(std::move(replica));
  }

  /// The snapshot of a DurableState only refers to it.
  [[nodiscard]] StateId durable_state(GroupId group, LogIndex index) const {
    const auto found = image_.states.find(group);
    return found == image_.states.end() ? 0 : state_at(found->second.second, index);
  }

  const HostImage& image_;
  const NodeId host_;
  FaultFileSystem files_;
  std::vector<StoredReplica> replicas_;
};

}  // namespace

std::vector<StoredReplica> replicas_in(const HostImage& image, NodeId host) {
  return DiskReader(image, host).read();
}

}  // namespace libraft::testkit::placed
