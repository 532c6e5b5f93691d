#include "node/snapshot/subsystem.hpp"

#include "core/queries.hpp"

#include <libraft/error.hpp>

#include <algorithm>
#include <utility>

namespace libraft::node {

SnapshotSubsystem::SnapshotSubsystem(const Services& node)
    : Subsystem(node),
      snapshots_(node.storage, node.runtime,
                 {node.events, node.reporter, node.machine.area(), node.setup.pause ? &node.setup.pause : nullptr}),
      reads_(node.runtime, Lane::reads, node.events),
      supplier_(node.options, reads_,
                {[&node](LogIndex first, LogIndex last, std::size_t bytes_max) {
                   return node.storage.read(first, last, bytes_max);
                 },
                 [this] { return captures_ ? captures_->newest() : node_.storage.newest_snapshot(); },
                 [&node](const Routing& request, const rpc::Body& reply) {
                   node.events.notify(protocol::Supplied{request, reply});
                 },
                 [&node](const char* what) { node.events.fail(errc::corrupt_data, what); }, node.budget}) {
  if (node.machine.area() != nullptr) {
    captures_.emplace(node.options.core,
                      Captures::Parts{node.core, node.status, node.events, node.reporter, node.runtime},
                      node.is_state_stored);
  }
  if (node.budget != nullptr) {
    permits_.emplace(FollowerPermits::Parts{node.core, node.status, node.events, *node.budget, node.options.core});
  }
}

void SnapshotSubsystem::on_step(Step& step) {
  Effects& effects = step.effects;
  if (captures_) captures_->on_step(step.event, effects);
  pace(step);
  if (effects.persist && effects.persist->publish) {
    step.to_publish = snapshots_.take_finished(*effects.persist->publish, effects.persist->id);
  }
  if (permits_) permits_->on_step(effects.snapshot_sends, captures_ && captures_->is_capturing(), step.now);
  if (captures_) {
    for (const SendSnapshotChunk& chunk : effects.snapshot_sends) captures_->send(chunk);
    effects.snapshot_sends.clear();
  }
  if (effects.snapshot_store) snapshots_.store(*std::move(effects.snapshot_store));
  if (const auto* persisted = std::get_if<Persisted>(&step.event)) snapshots_.on_persisted(persisted->upto);
  snapshots_.on_applied(node_.status.applied);
}

void SnapshotSubsystem::pace(const Step& step) {
  Pacing& pacing = snapshots_.pacing();
  if (const auto* persisted = std::get_if<Persisted>(&step.event)) pacing.on_persisted(step.now, persisted->upto);
  if (const auto& write = step.effects.persist) pacing.on_write(step.now, write->id, charged_bytes(write->entries));
  // The volume is short of space, which the snapshot frees.
  if (node_.status.health.trailing_bytes_max) pacing.hurry_from(step.now, {});
}

void SnapshotSubsystem::on_action(protocol::Action& action) {
  if (auto* find = std::get_if<protocol::FindSnapshot>(&action)) {
    if (captures_) find->snapshot = captures_->offer_for(find->wanted.range.first);
    node_.events.post(protocol::SnapshotFound{std::move(*find)});
  } else if (const auto* entries = std::get_if<protocol::SupplyEntries>(&action)) {
    supplier_.serve(*entries);
  } else if (const auto* part = std::get_if<protocol::SupplySnapshot>(&action)) {
    if (captures_) captures_->on_fetched();
    supplier_.serve(part->route, part->wanted);
  }
}

void SnapshotSubsystem::on_notice(Notice& notice) {
  if (auto* begun = std::get_if<SnapshotBegun>(&notice)) save(*begun);
  if (auto* begun = std::get_if<CaptureBegun>(&notice)) captures_->on_begun(std::move(*begun));
  if (const auto* awaited = std::get_if<SnapshotAwaited>(&notice)) {
    // Pauses may use a quarter of the timeout, or of ten minutes if the caller waits for as long as the save advances.
    const TimePoint now = node_.runtime.now();
    const auto patience = std::min<Duration>(std::max(awaited->deadline, now) - now, std::chrono::minutes(10));
    snapshots_.pacing().hurry_from(now + patience / 4, awaited->index);
  }
  if (const auto* backup = std::get_if<OpenBackup>(&notice)) open_backup(backup->id);
  if (std::holds_alternative<PermitsChanged>(notice)) supplier_.resume();
}

void SnapshotSubsystem::save(SnapshotBegun& begun) {
  if (begun.task) return snapshots_.save(begun.what, std::move(begun.task));
  if (!core::snapshot_status(node_.core).is_declined)
    node_.reporter.log(LogLevel::info, "the state machine has no snapshots, so this node keeps its whole log");
  node_.events.deliver(SnapshotSaved{errc::no_snapshot, {}});
}

void SnapshotSubsystem::open_backup(RequestId id) {
  if (captures_) return captures_->open_backup(id);
  reads_.add([this] { return node_.storage.newest_snapshot(); },
             [this, id](Result<std::shared_ptr<SnapshotReader>> newest) {
               node_.events.notify(BackupOpened{id, std::move(newest)});
             });
}

void SnapshotSubsystem::on_time(TimePoint now) {
  if (captures_) captures_->on_time(node_.core.progress());
  supplier_.on_time(now);
}

void SnapshotSubsystem::close() {
  snapshots_.close();
  reads_.close();
  supplier_.release_permits();
  if (captures_) captures_->close();
  if (permits_) permits_->close();
}

void SnapshotSubsystem::release() noexcept {
  snapshots_.release();
  supplier_.release();
  if (captures_) captures_->release();
}

}  // namespace libraft::node
