#include "run/phases/disaster.hpp"

#include "checks/text.hpp"

#include <libraft/backup.hpp>
#include <libraft/status.hpp>
#include <libraft/storage/recover_cluster.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace libraft::testkit {

Disaster::Disaster(Cluster& cluster, const Ledger& ledger, const Backups& backups)
    : Part(cluster), ledger_(ledger), backups_(backups) {
  if (service_.memory || (!settings_.has(Fault::restore) && !settings_.has(Fault::recover))) return;
  due_ = TimePoint(random_.between(settings_.under_faults / 8, settings_.under_faults));
}

void Disaster::strike(const FaultLimits& limits) {
  for (const NodeId id : cluster_.ids()) {
    NodeImage image{crashed(simulation_.disk(id)->image())};
    if (cluster_.has_durable_machines()) image.state = crashed(simulation_.state_machine_disk(id).image());
    images_.emplace(id, std::move(image));

    Known& known = known_[id];
    known.is_sound =
        simulation_.status(id).state == NodeState::running && !limits.is_impaired(id) && !simulation_.is_damaged(id);
    if (!known.is_sound) continue;
    const DiskShadow& disk = ledger_.disks.at(id);
    known.committed = disk.snapshot.index;
    for (LogIndex index = next(known.committed); index <= ledger_.history.committed(); index = next(index)) {
      if (disk.log.matches({index, ledger_.history.committed_at(index).term})) known.committed = index;
    }
  }
}

DiskImage Disaster::crashed(const DiskImage& image) {
  FaultFileSystem files;
  files.restore(image);
  files.crash(random_.draw());
  return files.image();
}

void Disaster::run(SuccessorTimes times, Watcher* watcher) {
  TimePoint now = agenda_.now();
  LogId highest{ledger_.history.committed(), {}};
  for (const auto& [id, memory] : ledger_.memories)
    highest = {std::max(highest.index, memory.log.last().index), std::max(highest.term, memory.term)};
  // The administrator may give up the new cluster too, and begin again. Only the clock tells the two apart.
  const std::uint64_t attempts = random_.chance(200000) ? 2 : 1;
  const bool has_clock = attempts == 2 || !random_.chance(200000);
  const std::chrono::sys_days day = std::chrono::year(has_clock ? 2026 : 1970) / 1 / 1;
  for (std::uint64_t attempt = 0; attempt < attempts && !agenda_.has_failed(); ++attempt) {
    const Order order{{2 + attempt}, day + std::chrono::floor<std::chrono::seconds>(now - TimePoint{})};
    const bool restores = settings_.has(Fault::restore);
    std::optional<Founding> founding;
    if (settings_.has(Fault::recover) && (!restores || random_.chance(500000))) {
      const std::uint64_t first = random_.below(images_.size());
      for (std::uint64_t i = 0; i < images_.size() && !founding; ++i)
        founding = recover({1 + (first + i) % images_.size()}, order);
    } else {
      founding = restore(backups_.saved().at(random_.below(backups_.saved().size())), order);
    }
    if (!founding || agenda_.has_failed()) break;
    ++strikes_[founding->fault];
    founding->cluster = order.cluster;
    founding->highest = highest;
    const Succession done = succeed(*founding, times, now, watcher);
    if (done.broken) return fail(done.broken->invariant, done.broken->node, done.broken->sentence);
    highest = done.highest;
    now = done.end + std::chrono::minutes(1);
    trace_hash_ ^= done.trace_hash;
  }
}

std::optional<Founding> Disaster::restore(const Backups::Saved& backup, const Order& order) {
  const NodeId id{random_.between(1, images_.size())};
  FaultFileSystem archive;
  archive.put("/backup", backup.bytes);
  const RestoredNode node{{order.cluster, {}, id, {random_.draw() | 1}}, address_of(id), order.now};
  FaultFileSystem files;
  std::string reason;
  const auto storage = service_.storage.make(files, id);
  if (!restore_backup(*archive.open("/backup", OpenMode::read).value(), *storage, node, &reason)) {
    fail("iK3", id, "restore_backup failed: " + reason);
    return std::nullopt;
  }
  return Founding{Fault::restore, id, {crashed(files.image())}, backup.last.index};
}

std::optional<Founding> Disaster::recover(NodeId id, const Order& order) {
  const NodeImage& image = images_.at(id);
  const Known& known = known_.at(id);
  const auto give_up = [&](const std::string& sentence) {
    if (known.is_sound) fail("iK3", id, sentence);
    if (!known.is_sound) cluster_.waive(Waiver::survivor_passed_over);
    return std::nullopt;
  };
  // A durable state machine may be ahead of a damaged log. It then refuses to start.
  if (image.state && !known.is_sound) return give_up({});
  FaultFileSystem old_files;
  old_files.restore(image.storage);
  std::string reason;
  const Result<Survivor> survivor = inspect_survivor(*service_.storage.make(old_files, id), &reason);
  if (!survivor) return give_up("inspect_survivor failed: " + reason);
  if (survivor->last.index < known.committed) {
    return give_up(fmt::format("the survivor had the committed entry {}, but keeps only those up to {}",
                               known.committed.value, text(survivor->last)));
  }
  if (survivor->last == LogId{}) return std::nullopt;

  const bool accepts_damage = !known.is_sound || !survivor->damage.empty() || random_.chance(300000);
  const RecoveredCluster cluster{order.cluster, {random_.draw() | 1}, address_of(id), accepts_damage, order.now};
  FaultFileSystem files;
  auto storage = service_.storage.make(files, id);
  if (recover_cluster(*service_.storage.make(old_files, id), *storage, cluster, &reason)) {
    fail("iK3", id, "recover_cluster failed, although inspect_survivor has succeeded: " + reason);
    return std::nullopt;
  }
  Founding founding{Fault::recover, id, {crashed(files.image()), image.state}};
  storage.reset();
  describe_log(survivor->last, files, founding);
  return founding;
}

void Disaster::describe_log(LogId last, FileSystem& files, Founding& founding) {
  const LogHistory& history = ledger_.history;
  const auto is_committed = [&](LogId id) {
    return id.index == LogIndex{} ||
           (id.index <= history.committed() && history.committed_at(id.index).term == id.term);
  };
  const auto opened = service_.storage.make(files, founding.node)->open();
  if (!opened || !*opened) return fail("iK3", founding.node, "the recovered storage cannot be opened");
  const RecoveredState& state = **opened;
  LogId id = last;
  while (!is_committed(id)) {
    const LogHistory::Made* const made = history.find(id);
    if (made == nullptr) return fail("iK3", founding.node, fmt::format("the old cluster never had entry {}", text(id)));
    if (made->kind == EntryKind::command) founding.uncommitted[id.index] = *made;
    id = {{id.index.value - 1}, state.start.term};
    const auto run = std::find_if(state.term_runs.begin(), state.term_runs.end(),
                                  [&](const LogId& end) { return end.index >= id.index; });
    if (id.index > state.start.index && run != state.term_runs.end()) id.term = run->term;
  }
  founding.committed = id.index;
  for (const auto& [index, execution] : backups_.executions()) {
    if (index <= founding.committed && execution.command) founding.requests.insert(history.find(execution.id)->request);
  }
}

}  // namespace libraft::testkit
