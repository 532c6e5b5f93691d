#include <libraft/storage/recover_cluster.hpp>

#include "base/index_bump.hpp"

#include <libraft/codec.hpp>
#include <libraft/error.hpp>
#include <libraft/salvage.hpp>

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

namespace libraft {
namespace {

constexpr std::size_t kCopyBytes = 4u << 20;

/// Returns true if the log has this entry, or starts after it. If a crash interrupted the installation of a snapshot,
/// the log is older than the snapshot.
bool has(const RecoveredState& state, LogId id) {
  const auto run = std::find_if(state.term_runs.begin(), state.term_runs.end(),
                                [id](const LogId& last) { return last.index >= id.index; });
  return id == state.start || (id.index > state.start.index && run != state.term_runs.end() && run->term == id.term);
}

/// Returns the id of an entry from `state.start` up to `state.last`.
LogId id_in(const RecoveredState& state, LogIndex index) {
  if (index == state.start.index) return state.start;
  const auto run = std::find_if(state.term_runs.begin(), state.term_runs.end(),
                                [index](const LogId& last) { return last.index >= index; });
  return {index, run == state.term_runs.end() ? state.last.term : run->term};
}

std::string reason_of(std::error_code error, const char* what, const Storage& where) {
  const std::string detail = where.error_detail();
  return std::string(what) + ": " + (detail.empty() ? error.message() : detail);
}

/// The data of the survivor. They are read through `salvage` if it is set, and otherwise through the storage.
struct OldData {
  Damage found;
  Salvage* salvage = nullptr;
};

Result<OldData> open_old_data(Storage& storage, bool accepts_damage, std::string& reason) {
  const auto fail = [&](std::error_code error, const char* what) {
    reason = reason_of(error, what, storage);
    return error;
  };
  auto opened = storage.open();
  if (opened && !*opened) return fail(errc::not_formatted, "there is no old data");
  // open() need not read every byte, so its success does not rule out damage.
  if (accepts_damage && storage.can_salvage() && (opened || opened.error() == errc::corrupt_data)) {
    const auto salvage = storage.salvage();
    if (!salvage) return fail(salvage.error(), "the old data could not be opened");
    return OldData{(*salvage)->damage(), *salvage};
  }
  if (!opened) return fail(opened.error(), "the old data could not be opened");
  return OldData{{**std::move(opened), {}, {}}};
}

/// Keeps the snapshot, and the entries that follow it without a gap.
Survivor survivor_of(const Damage& found) {
  const RecoveredState& state = found.state;
  Survivor survivor{state.snapshot ? state.snapshot->last : LogId{}, state.configurations.back().value.voters.size(),
                    state.loss, found.description};
  const LogIndex covered = survivor.last.index;
  if (has(state, survivor.last)) {
    const auto gap = std::find_if(found.unreadable.begin(), found.unreadable.end(),
                                  [covered](const IndexRange& range) { return range.last > covered; });
    survivor.last =
        gap == found.unreadable.end() ? state.last : id_in(state, std::max(covered, LogIndex{gap->first.value - 1}));
  }
  survivor.loss.last = std::max(survivor.loss.last, state.last);
  if (survivor.loss.last <= survivor.last) survivor.loss.last = {};
  return survivor;
}

Entry entry_of(LogId id, const Configuration& members) {
  std::string data;
  encode(members, data);
  return {id, EntryKind::configuration, Bytes(std::move(data))};
}

class Copy {
 public:
  Copy(Storage& from, Storage& to, const RecoveredCluster& cluster, std::string& reason)
      : from_(from), to_(to), cluster_(cluster), reason_(reason) {}

  std::error_code run() {
    const auto old = open_old_data(from_, cluster_.accepts_damage, reason_);
    if (!old) return old.error();
    salvage_ = old->salvage;
    const Survivor kept = survivor_of(old->found);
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
    members.founder = identity.incarnation;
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
    auto writer = to_.create_snapshot(meta);
    if (!writer) return fail(writer.error(), "the new snapshot could not be written", to_);
    std::vector<char> block(kCopyBytes);
    for (std::uint64_t at = 0; at < meta.size;) {
      const auto count = (*reader)->read_at(at, block);
      if (!count || *count == 0) {
        return fail(count ? make_error_code(errc::corrupt_data) : count.error(), "the old snapshot ends too early",
                    from_);
      }
      if (const auto error = (*writer)->write({block.data(), *count})) {
        return fail(error, "the new snapshot could not be written", to_);
      }
      at += *count;
    }
    if (const auto error = (*writer)->finish(meta)) return fail(error, "the new snapshot could not be written", to_);
    WriteBatch batch;
    batch.new_start = last_ = meta.last;
    const auto error = to_.publish(*std::move(writer), batch);
    return error ? fail(error, "the new snapshot could not be written", to_) : error;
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
  const auto old = open_old_data(storage, true, reason == nullptr ? unused : *reason);
  if (old) return survivor_of(old->found);
  storage.close();
  return old.error();
}

std::error_code recover_cluster(Storage& from, Storage& to, const RecoveredCluster& cluster, std::string* reason) {
  std::string unused;
  const auto error = Copy(from, to, cluster, reason == nullptr ? unused : *reason).run();
  from.close();
  to.close();
  return error;
}

}  // namespace libraft
