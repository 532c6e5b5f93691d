// The steps of a Recovery that run on the storage lane.
#include "core/log_terms.hpp"
#include "node/recovery/lost_state.hpp"
#include "node/recovery/recovery.hpp"
#include "protocol/comparison.hpp"
#include "protocol/recovery/startup.hpp"

#include <libraft/error.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <span>
#include <utility>

namespace libraft::node {

void Recovery::open_storage() {
  if (is_repeated_) {
    snapshot_.reset();
    storage_.close();
  }
  if (plan_.is_damaged) return salvage_storage();
  const auto open = [this] { return recovered_.is_unverified ? storage_.open_lazily() : storage_.open(); };
  auto opened = open();
  if (opened.error() == errc::corrupt_data && plan_.may_salvage && storage_.can_salvage()) return salvage_storage();
  if (opened && !*opened) {
    // An operator who makes room may move the folder or unmount its volume.
    const bool had_data = plan_.held != nullptr || plan_.revelation || plan_.follows_repair || has_found_data_;
    if (had_data) return fail(errc::io_error, "the stored data are gone");
    if (const auto error = storage_.format(plan_.identity, plan_.genesis)) {
      return fail(error, "the storage could not be formatted");
    }
    opened = open();
    if (opened && !*opened) return fail(errc::not_formatted, "the storage is still empty after it was formatted");
  }
  if (!opened) return fail(opened.error(), "the storage could not be opened");
  has_found_data_ = true;
  recovered_.state = **std::move(opened);
  recovered_.repair = storage_.error_detail();
  check_identity();
  if (!failure_) check_versions();
  if (!failure_) save_held_state();
  if (!failure_) find_snapshot();
  if (!failure_ && plan_.held != nullptr && plan_.held->tail) save_applied_tail(*plan_.held->tail);
  if (!failure_ && is_revealed(Kind::split_brain)) leave_second_cluster(*plan_.revelation);
  if (!failure_) take_term_of_tombstone();
  if (!failure_) note_start();
  if (failure_) return;
  if (const auto free = storage_.free_bytes()) recovered_.free_bytes = *free;
}

void Recovery::salvage_storage() {
  const auto salvage = storage_.salvage();
  has_found_data_ = true;
  if (salvage.error() == errc::no_space) return fail(salvage.error(), "the damaged storage could not be opened");
  if (!salvage) return fail(salvage.error(), "the storage is damaged beyond repair");
  recovered_.state = (*salvage)->damage().state;
  check_identity();
  if (!failure_) check_versions();
  salvage_ = *salvage;
  if (lost_state_.empty()) return;
  without_snapshot_ = std::make_unique<LostState>(**salvage, lost_state_);
  salvage_ = without_snapshot_.get();
}

void Recovery::check_versions() {
  auto& configurations = recovered_.state.configurations;
  if (configurations.empty()) return;
  // Only an entry raises the versions. Releases 0.5.0 to 0.10.0 formatted a storage with their own.
  if (configurations.front().at == LogId{}) configurations.front().value.versions = {};
  failure_ = plan_.versions.failure_in(configurations.back().value.versions);
}

void Recovery::check_identity() {
  const Identity& found = recovered_.state.identity;
  const Identity& meant = plan_.identity;
  if (found.cluster == meant.cluster && found.group == meant.group && found.node == meant.node) {
    auto metadata = protocol::adopt_metadata(recovered_.state, plan_.is_suspicion_refuted);
    if (!metadata) return fail(metadata.error(), "the node metadata in the storage cannot be read");
    recovered_.metadata = *std::move(metadata);
    const std::optional<Divergence> outvoted = std::exchange(recovered_.metadata.outvoted, std::nullopt);
    if (outvoted && (outvoted->is_of_state ? plan_.stops_for_state : plan_.stops_for_replies))
      failure_ = protocol::failure_of_outvoted(*outvoted, found.group);
    if (recovered_.metadata.rival != NodeId{}) refuse_second_cluster();
    return;
  }
  fail(errc::identity_mismatch,
       fmt::format("the storage belongs to node {} in group {} of cluster {:016x}, but this is node {} in group {} "
                   "of cluster {:016x}. Check the node's options and its data folder",
                   found.node.value, found.group.value, found.cluster.value, meant.node.value, meant.group.value,
                   meant.cluster.value));
}

void Recovery::find_snapshot() {
  if (recovered_.state.snapshot) {
    auto newest = storage_.newest_snapshot();
    if (!newest) return fail(newest.error(), "the newest snapshot could not be opened");
    snapshot_ = *std::move(newest);
  }
  const std::optional<WriteBatch> batch = protocol::follow_snapshot(recovered_.state);
  if (const auto error = batch ? storage_.write(*batch) : std::error_code{}) {
    fail(error, "the log could not be replaced by the snapshot that covers it");
  }
}

/// A node applies committed entries before its own disk has them, and their writes ended with the last core.
void Recovery::save_held_state() {
  RecoveredState& state = recovered_.state;
  HeldState* const held = plan_.held;
  if (held == nullptr || !held->task) return;
  const std::unique_ptr<SnapshotTask> task = std::move(held->task);
  const LogId applied = held->meta.last;
  if (core::terms_of(state).contains(applied) || (state.snapshot && state.snapshot->last.index >= applied.index))
    return;
  auto writer = storage_.create_snapshot(held->meta);
  const SaveErrors errors = writer ? save_state(*task, stop_, **writer, held->meta) : SaveErrors{writer.error(), {}};
  std::error_code error = errors.storage ? errors.storage : errors.machine;
  if (!error) error = storage_.publish(*std::move(writer), {});
  if (error) return fail(error, "the state that is ahead of the log could not be saved");
  state.snapshot = held->meta;
}

/// Without snapshots, only the entries themselves can bring the storage up to the state machine.
void Recovery::save_applied_tail(const AppliedTail& tail) {
  RecoveredState& state = recovered_.state;
  const auto is_stored = [&state](LogId id) {
    return id.index <= state.start.index || core::terms_of(state).contains(id);
  };
  if (!is_stored(tail.after)) {
    return fail(errc::corrupt_data,
                "the log has lost entries that the state machine has applied, and the state machine has no snapshots "
                "to replace them. Restart the node");
  }
  std::span<const Entry> missing = tail.entries;
  while (!missing.empty() && is_stored(missing.front().id)) missing = missing.subspan(1);
  if (missing.empty()) return;
  if (const auto error = storage_.write(protocol::append_committed(state, missing)))
    fail(error, "the applied entries that are ahead of the log could not be saved");
}

/// Without a command, the second cluster has promised nothing, and its log can go.
void Recovery::leave_second_cluster(const protocol::Revelation& revelation) {
  const auto has_served = has_commands();
  if (!has_served) return fail(has_served.error(), "the log could not be read");
  if (*has_served) {
    recovered_.metadata.rival = revelation.witness;
    // Without the memo, the node serves after its next start until it hears of the other cluster again.
    static_cast<void>(storage_.write_memo(protocol::encode_metadata(recovered_.metadata)));
    return refuse_second_cluster();
  }
  if (const auto error =
          storage_.write(protocol::join_older_cluster(recovered_.state, recovered_.metadata, revelation)))
    fail(error, "the log of the second cluster could not be removed");
}

Result<bool> Recovery::has_commands() {
  constexpr std::size_t kReadBytes = 1u << 20;
  if (recovered_.state.snapshot) return true;
  for (LogIndex first{1}; first <= recovered_.state.last.index;) {
    const auto entries = storage_.read(first, recovered_.state.last.index, kReadBytes);
    if (!entries) return entries.error();
    const auto is_command = [](const Entry& entry) { return entry.kind == EntryKind::command; };
    if (entries->empty() || std::any_of(entries->begin(), entries->end(), is_command)) return true;
    first.value += entries->size();
  }
  return false;
}

void Recovery::refuse_second_cluster() {
  const char* const advice =
      recovered_.state.identity.group == GroupId{}
          ? "To join that cluster, set them aside with DataFolder::give_way or `kvserver --give-way`. If this cluster "
            "is the right one, stop that node, and call DataFolder::resume or run `kvserver --resume`"
          : "A host with a placement sets them aside by itself. Otherwise, save them, remove this replica, and create "
            "it again";
  failure_ = Failure{
      errc::identity_mismatch,
      fmt::format("split brain: this node belongs to a second cluster beside that of node {}. It was bootstrapped "
                  "again on empty storages or restored on several nodes, or the other one was recovered from it. "
                  "This node may have acknowledged writes (its log ends with entry {}) that the other cluster does not "
                  "have. Its data are unchanged. {}",
                  recovered_.metadata.rival.value, recovered_.state.last.index.value, advice)};
}

void Recovery::take_term_of_tombstone() {
  const std::optional<WriteBatch> batch =
      protocol::follow_tombstone(recovered_.state, plan_.tombstone.within(recovered_.metadata.founder));
  if (const auto error = batch ? storage_.write(*batch) : std::error_code{})
    fail(error, "the term of the removed replica could not be stored");
}

void Recovery::note_start() {
  next_metadata_ =
      protocol::record_start(recovered_.state, recovered_.metadata, is_revealed(Kind::rolled_back), plan_.random);
  if (recovered_.state.last == LogId{} && next_metadata_->address == 0) next_metadata_->address = plan_.address;
  next_metadata_bytes_ = protocol::encode_metadata(*next_metadata_);
  if (plan_.lane == nullptr) end(storage_.write_memo(next_metadata_bytes_));
}

}  // namespace libraft::node
