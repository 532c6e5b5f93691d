#include <libraft/storage/recover_cluster.hpp>

#include <libraft/codec.hpp>
#include <libraft/error.hpp>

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
    const auto found = from_.open();
    if (!found) return fail(found.error(), "the old data could not be opened", from_);
    if (!*found) return fail(errc::not_formatted, "there is no old data", from_);
    const auto target = to_.open();
    if (!target) return fail(target.error(), "the new storage could not be opened", to_);
    if (*target) return fail(errc::already_formatted, "the new storage is not empty", to_);
    const RecoveredState& state = **found;

    Identity identity = state.identity;
    identity.cluster = cluster_.cluster;
    identity.incarnation = cluster_.incarnation;
    Configuration members;
    members.voters = {{identity.node, cluster_.address, identity.incarnation}};
    members.founder = identity.incarnation;
    if (const auto error = to_.format(identity, members)) return fail(error, "the new data could not be written", to_);
    last_ = state.start;
    if (state.snapshot) {
      members.versions = state.snapshot->configuration.value.versions;
      if (const auto error = copy_snapshot(*state.snapshot, members)) return error;
    }
    if (has(state, last_)) {
      if (const auto error = copy_entries(state.last, members)) return error;
    }
    return begin_cluster({state.hard_state.term.value + 1}, members);
  }

 private:
  std::error_code copy_snapshot(SnapshotMeta meta, const Configuration& members) {
    const auto reader = from_.newest_snapshot();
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
      auto entries = from_.read(next(last_.index), end.index, kCopyBytes);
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

  /// The new term is higher than that of any vote or entry of the old cluster.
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
    const std::string detail = where.error_detail();
    reason_ = std::string(what) + ": " + (detail.empty() ? error.message() : detail);
    return error;
  }

  Storage& from_;
  Storage& to_;
  const RecoveredCluster& cluster_;
  std::string& reason_;
  LogId last_;  // copied so far
};

}  // namespace

std::error_code recover_cluster(Storage& from, Storage& to, const RecoveredCluster& cluster, std::string* reason) {
  std::string unused;
  const auto error = Copy(from, to, cluster, reason == nullptr ? unused : *reason).run();
  from.close();
  to.close();
  return error;
}

}  // namespace libraft
