#include <libraft/storage/recover_cluster.hpp>

#include "base/descent.hpp"
#include "base/index_bump.hpp"
#include "storage/failures.hpp"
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

using storage::failed_in;
using storage::kCopyBytes;

Entry entry_of(LogId id, const Configuration& members) {
  std::string data;
  encode(members, data);
  return {id, EntryKind::configuration, Bytes(std::move(data))};
}

class Copy {
 public:
  Copy(Storage& from, Storage& to, const RecoveredCluster& cluster) : from_(from), to_(to), cluster_(cluster) {}

  /// A `founder` of zero lets the data name the parent.
  Expected<> run(Incarnation founder) {
    const auto old = storage::open_old_data(from_, cluster_.accepts_damage);
    LIBRAFT_TRY(old);
    salvage_ = old->salvage;
    const Survivor kept = storage::survivor_of(old->found);
    if (kept.last == LogId{} && kept.loss.last != LogId{}) {
      return failed(errc::corrupt_data, "neither a snapshot nor the first entry of the old log is intact");
    }
    const auto target = to_.open();
    if (!target) return failed_in(to_, target.error(), "the new storage could not be opened");
    if (*target) return failed_in(to_, errc::already_formatted, "the new storage is not empty");
    const RecoveredState& state = old->found.state;

    Identity identity = state.identity;
    identity.cluster = cluster_.cluster;
    identity.incarnation = cluster_.incarnation;
    Configuration members;
    members.voters = {{identity.node, cluster_.address, identity.incarnation}};
    const Incarnation parent = state.configurations.back().value.founder;
    members.founder =
        founder != Incarnation{} ? founder : base::child_of(parent, base::Descent::recovery, identity.incarnation);
    if (const auto error = to_.format(identity, members))
      return failed_in(to_, error, "the new data could not be written");
    if (state.snapshot) {
      members.versions = state.snapshot->configuration.value.versions;
      LIBRAFT_TRY(copy_snapshot(*state.snapshot, members));
    }
    LIBRAFT_TRY(copy_entries(kept.last, members));
    const LogId known{std::max({last_.index, state.last.index, state.loss.last.index}),
                      std::max(last_.term, state.hard_state.term)};
    return begin_cluster(base::bumped_start(known, cluster_.now).term, members);
  }

 private:
  Expected<> copy_snapshot(SnapshotMeta meta, const Configuration& members) {
    const auto reader = salvage_ != nullptr ? salvage_->snapshot() : from_.newest_snapshot();
    if (!reader) return failed_in(from_, reader.error(), "the old snapshot could not be opened");
    meta.configuration.value = members;
    last_ = meta.last;
    return storage::copy_snapshot(**reader, meta, {from_, to_});
  }

  /// Raises the versions in `members` as the log does.
  Expected<> copy_entries(LogId end, Configuration& members) {
    while (last_.index < end.index) {
      auto entries = salvage_ != nullptr ? salvage_->read(next(last_.index), end.index, kCopyBytes)
                                         : from_.read(next(last_.index), end.index, kCopyBytes);
      if (!entries) return failed_in(from_, entries.error(), "the old log could not be read");
      for (Entry& entry : *entries) {
        if (entry.kind != EntryKind::configuration) continue;
        const auto old = decode_configuration(entry.data);
        if (!old) return failed_in(from_, old.error(), "the old log could not be read");
        // The old members do not count any more. But each command must be applied in the same version as before.
        const bool raises = std::exchange(members.versions, old->versions) != old->versions;
        entry = raises ? entry_of(entry.id, members) : Entry{entry.id, EntryKind::noop, {}};
      }
      LIBRAFT_TRY(write({}, *entries));
      last_ = entries->back().id;
    }
    return {};
  }

  /// The node raises the index at its first start; see base::pending_bump().
  Expected<> begin_cluster(Term term, const Configuration& members) {
    return write(HardState{term, std::nullopt}, {entry_of({next(last_.index), term}, members)});
  }

  Expected<> write(const std::optional<HardState>& hard_state, const std::vector<Entry>& entries) {
    const auto error = to_.write({.hard_state = hard_state, .entries = entries});
    return error ? failed_in(to_, error, "the new log could not be written") : Expected<>{};
  }

  Storage& from_;
  Storage& to_;
  const RecoveredCluster& cluster_;
  Salvage* salvage_ = nullptr;  // see OldData
  LogId last_;                  // copied so far
};

}  // namespace

Result<Survivor> inspect_survivor(Storage& storage, std::string* reason) {
  const auto old = storage::open_old_data(storage, true);
  if (!old) storage.close();
  return storage::with_reason(old.transform([](const auto& data) { return storage::survivor_of(data.found); }), reason);
}

std::error_code recover_cluster(Storage& from, Storage& to, const RecoveredCluster& cluster, std::string* reason) {
  const auto recovered = storage::recover_as({}, {from, to}, cluster);
  if (reason != nullptr) *reason = storage::reason_of(recovered);
  return storage::error_of(recovered);
}

Expected<> storage::recover_as(Incarnation founder, FromTo storages, const RecoveredCluster& cluster) {
  auto copied = Copy(storages.from, storages.to, cluster).run(founder);
  storages.from.close();
  storages.to.close();
  return copied;
}

}  // namespace libraft
