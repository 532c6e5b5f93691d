#include <libraft/storage/recover_cluster.hpp>

#include "base/descent.hpp"
#include "base/index_bump.hpp"
#include "storage/survivor.hpp"

#include <libraft/codec.hpp>
#include <libraft/error.hpp>
#include <libraft/salvage.hpp>

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

namespace libraft {
namespace {

using storage::kCopyBytes;
using storage::reason_of;

Entry entry_of(LogId id, const Configuration& members) {
  std::string data;
  encode(members, data);
  return {id, EntryKind::configuration, Bytes(std::move(data))};
}

class Copy {
 public:
  Copy(Storage& from, Storage& to, const RecoveredCluster& cluster, std::string& reason)
      : from_(from), to_(to), cluster_(cluster), reason_(reason) {}

  /// A `founder` of zero lets the data name the parent.
  std::error_code run(Incarnation founder) {
    const auto old = storage::open_old_data(from_, cluster_.accepts_damage, reason_);
    if (!old) return old.error();
    salvage_ = old->salvage;
    const Survivor kept = storage::survivor_of(old->found);
    if (kept.last == LogId{} && kept.loss.last != LogId{}) {
      reason_ = "neither a snapshot nor the first entry of the old log is intact";
      return errc::corrupt_data;
    }
    const auto target = to_.open();
    if (!target) return fail(target.error(), "the new storage could not be opened", to_);
    if (*target) return fail(errc::already_formatted, "the new storage is not empty", to_);
    const RecoveredState& state = old->found.state;

    Identity identity = state.identity;
    identity.cluster = cluster_.cluster;
    identity.incarnation = cluster_.incarnation;
    Configuration members;
    members.voters = {{identity.node, cluster_.address, identity.incarnation}};
    const Incarnation parent = state.configurations.back().value.founder;
    members.founder =
        founder != Incarnation{} ? founder : base::child_of(parent, base::Descent::recovery, identity.incarnation);
    if (const auto error = to_.format(identity, members)) return fail(error, "the new data could not be written", to_);
    if (state.snapshot) {
      members.versions = state.snapshot->configuration.value.versions;
      if (const auto error = copy_snapshot(*state.snapshot, members)) return error;
    }
    if (const auto error = copy_entries(kept.last, members)) return error;
    const LogId known{std::max({last_.index, state.last.index, state.loss.last.index}),
                      std::max(last_.term, state.hard_state.term)};
    return begin_cluster(base::bumped_start(known, cluster_.now).term, members);
  }

 private:
  std::error_code copy_snapshot(SnapshotMeta meta, const Configuration& members) {
    const auto reader = salvage_ != nullptr ? salvage_->snapshot() : from_.newest_snapshot();
    if (!reader) return fail(reader.error(), "the old snapshot could not be opened", from_);
    meta.configuration.value = members;
    last_ = meta.last;
    return storage::copy_snapshot(**reader, meta, {from_, to_}, reason_);
  }

  /// Raises the versions in `members` as the log does.
  std::error_code copy_entries(LogId end, Configuration& members) {
    while (last_.index < end.index) {
      auto entries = salvage_ != nullptr ? salvage_->read(next(last_.index), end.index, kCopyBytes)
                                         : from_.read(next(last_.index), end.index, kCopyBytes);
      if (!entries) return fail(entries.error(), "the old log could not be read", from_);
      for (Entry& entry : *entries) {
        if (entry.kind != EntryKind::configuration) continue;
        const auto old = decode_configuration(entry.data);
        if (!old) return fail(old.error(), "the old log could not be read", from_);
        // The old members do not count any more. But each command must be applied in the same version as before.
        const bool raises = std::exchange(members.versions, old->versions) != old->versions;
        entry = raises ? entry_of(entry.id, members) : Entry{entry.id, EntryKind::noop, {}};
      }
      if (const auto error = write({}, *entries)) return error;
      last_ = entries->back().id;
    }
    return {};
  }

  /// The node raises the index at its first start; see base::pending_bump().
  std::error_code begin_cluster(Term term, const Configuration& members) {
    return write(HardState{term, std::nullopt}, {entry_of({next(last_.index), term}, members)});
  }

  std::error_code write(const std::optional<HardState>& hard_state, const std::vector<Entry>& entries) {
    WriteBatch batch;
    batch.hard_state = hard_state;
    batch.entries = entries;
    const auto error = to_.write(batch);
    return error ? fail(error, "the new log could not be written", to_) : error;
  }

  std::error_code fail(std::error_code error, const char* what, const Storage& where) {
    reason_ = reason_of(error, what, where);
    return error;
  }

  Storage& from_;
  Storage& to_;
  const RecoveredCluster& cluster_;
  std::string& reason_;
  Salvage* salvage_ = nullptr;  // see OldData
  LogId last_;                  // copied so far
};

}  // namespace

Result<Survivor> inspect_survivor(Storage& storage, std::string* reason) {
  std::string unused;
  const auto old = storage::open_old_data(storage, true, reason == nullptr ? unused : *reason);
  if (old) return storage::survivor_of(old->found);
  storage.close();
  return old.error();
}

std::error_code recover_cluster(Storage& from, Storage& to, const RecoveredCluster& cluster, std::string* reason) {
  std::string unused;
  return storage::recover_as({}, {from, to}, cluster, reason == nullptr ? unused : *reason);
}

std::error_code storage::recover_as(Incarnation founder, FromTo storages, const RecoveredCluster& cluster,
                                    std::string& reason) {
  const auto error = Copy(storages.from, storages.to, cluster, reason).run(founder);
  storages.from.close();
  storages.to.close();
  return error;
}

}  // namespace libraft
