#include "run/phases/last_copy.hpp"

#include "run/faults/disk_survey.hpp"

#include <libraft/status.hpp>

#include <algorithm>
#include <array>
#include <utility>

namespace libraft::testkit {
namespace {

// In the longest election timeouts.
constexpr int kPatienceTimeouts = 10;
constexpr int kPauseTimeouts = 25;

}  // namespace

LastCopy::LastCopy(Cluster& cluster, Clients& clients, const Ledger& ledger, const DiskStorage& storages,
                   const Settings& settings, Host host)
    : cluster_(cluster),
      clients_(clients),
      ledger_(ledger),
      storages_(storages),
      settings_(settings),
      host_(std::move(host)),
      random_(stream(settings.seed, Purpose::last_copy)) {
  const std::vector<Peer>& voters = ledger.history.committed_configuration().value.voters;
  for (const Peer& voter : voters) majority_.push_back(voter.id);
  while (majority_.size() > voters.size() / 2 + 1)
    majority_.erase(majority_.begin() + static_cast<std::ptrdiff_t>(random_.below(majority_.size())));
  for (const NodeId id : cluster.ids()) {
    if (std::find(majority_.begin(), majority_.end(), id) == majority_.end()) laggards_.push_back(id);
  }
}

bool LastCopy::is_possible() const {
  const Configuration& members = ledger_.history.committed_configuration().value;
  return cluster_.can_salvage() && storages_.find && members.voters.size() >= 3;
}

void LastCopy::run() {
  Simulation& simulation = cluster_.simulation();
  const LogIndex common = ledger_.history.committed();
  const bool has_committed = commit_without_laggards();
  for (const NodeId id : cluster_.ids()) cluster_.crash(id);
  simulation.heal();
  const bool has_default = stream(~settings_.seed, Purpose::last_copy).chance(500000);
  const Duration patience = kPatienceTimeouts * host_.timeout;
  cluster_.set_patience(has_default ? CoreOptions{}.torn_write_patience : patience);
  host_.on_strike({name_of(Fault::last_copy), {}, {}, {}});

  const LogId committed{ledger_.history.committed(), ledger_.history.committed_at(ledger_.history.committed()).term};
  std::swap(majority_.back(), majority_[random_.below(majority_.size())]);
  const NodeId holder = majority_.back();
  majority_.pop_back();
  const bool has_copy = has_committed && survey_of(*simulation.disk(holder), storages_, holder).can_read(committed);
  if (!has_copy) cluster_.waive(Waiver::last_copy_spared);
  const bool repairs = has_copy && random_.chance(500000) && damage_older_data(holder, common);
  for (const NodeId id : majority_) {
    if (has_copy) tear(id);
    if (repairs && last_of(id) >= last_of(holder)) not_behind_.insert(id);
    cluster_.start(id);
  }
  if (!wait(kPauseTimeouts * host_.timeout)) return;

  for (const NodeId id : laggards_) cluster_.start(id);
  if (!wait(has_default ? kPauseTimeouts * host_.timeout : random_.between(Duration{}, 2 * host_.timeout))) return;
  cluster_.start(holder);
  cluster_.set_patience(patience);  // the later phases have no operator who would accept a loss
  if (!repairs) return;
  if (!host_.run_until(host_.timeout, [&] { return !simulation.status(holder).repair.empty(); })) return;
  simulation.stall_disk(holder, kPauseTimeouts * host_.timeout);
  wait(kPauseTimeouts * host_.timeout);
}

bool LastCopy::commit_without_laggards() {
  cluster_.simulation().partition(laggards_);
  if (!wait(host_.timeout)) return false;
  const LogIndex before = ledger_.history.committed();
  const auto has_committed = [&] { return ledger_.history.committed() > before; };
  clients_.begin();
  host_.run_until(kPauseTimeouts * host_.timeout + 2 * settings_.clients.patience, has_committed);
  clients_.stop();
  return has_committed();
}

/// Garbles the last write, provided that the storage takes that for a torn one.
void LastCopy::tear(NodeId id) {
  const FaultFileSystem& disk = *cluster_.simulation().disk(id);
  const auto before = storages_.find(disk, id, DiskPart::log_tail);
  const std::string contents = before ? disk.contents(before->path).value_or("") : "";
  const std::uint64_t begin = before ? before->offset + before->size : 0;
  const std::uint64_t end = contents.find_last_not_of('\0') + 1;
  if (end <= begin) return;
  std::array garbled{Corruption{Corruption::Kind::overwrite, before->path, begin, std::string(end - begin, '\0')}};
  for (char& byte : garbled.front().bytes) byte = static_cast<char>(random_.draw());
  const DiskSurvey intact = survey_of(disk, storages_, id);
  const DiskSurvey after = survey_of(disk, storages_, id, garbled);
  if (!after.loss.is_suspected || after.is_damaged || after.hard_state != intact.hard_state) return;
  corrupt_file(cluster_.simulation(), id, garbled.front());
}

bool LastCopy::damage_older_data(NodeId id, LogIndex common) {
  const FaultFileSystem& disk = *cluster_.simulation().disk(id);
  const DiskSurvey intact = survey_of(disk, storages_, id);
  const bool has_snapshot = intact.snapshot != LogId{} && intact.snapshot.index <= common;
  const auto range = storages_.find(disk, id, has_snapshot ? DiskPart::snapshot : DiskPart::log_middle);
  const auto contents = range ? disk.contents(range->path) : std::nullopt;
  if (!contents || range->size == 0 || range->offset + range->size > contents->size()) return false;
  const std::uint64_t at = range->offset + random_.below(range->size);
  const std::array flip{
      Corruption{Corruption::Kind::overwrite, range->path, at, std::string(1, static_cast<char>((*contents)[at] ^ 1))}};
  const DiskSurvey after = survey_of(disk, storages_, id, flip);
  const auto is_common = [common](const IndexRange& each) { return each.last <= common; };
  return after.is_damaged && !after.is_lost && after.last() == intact.last() &&
         std::all_of(after.unreadable.begin(), after.unreadable.end(), is_common) &&
         corrupt_file(cluster_.simulation(), id, flip.front());
}

LogId LastCopy::last_of(NodeId id) const {
  return survey_of(*cluster_.simulation().disk(id), storages_, id).last();
}

std::optional<NodeId> LastCopy::has_given_up() const {
  for (const NodeId id : cluster_.ids()) {
    if (not_behind_.contains(id)) continue;
    if (ledger_.is_member(id) && cluster_.simulation().metrics(id).possible_losses != 0) return id;
  }
  return std::nullopt;
}

}  // namespace libraft::testkit
