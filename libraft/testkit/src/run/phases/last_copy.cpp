// LastCopy: a phase of some runs. A bare majority commits a write, and the power fails. Corruption then takes that
// write from all disks but one. The damaged nodes boot long before the others, and the node with the last copy may have
// a repair before it that outlasts every timeout. With the default options, that node also boots long after a quorum.
//
//   iS30  no node gives up a voter meanwhile
//
// The other checks go on, so they find a write that is lost.
#include "run/faults/disk_survey.hpp"
#include "run/phases/phase.hpp"

#include <libraft/status.hpp>

#include <algorithm>
#include <array>
#include <optional>
#include <set>
#include <utility>
#include <vector>

namespace libraft::testkit {
namespace {

// In the longest election timeouts.
constexpr int kPatienceTimeouts = 10;
constexpr int kPauseTimeouts = 25;

class LastCopy : private Phase {
 public:
  explicit LastCopy(const Healed& healed) : Phase(healed, Purpose::last_copy) {
    const std::vector<Peer>& voters = committed().voters;
    for (const Peer& voter : voters) majority_.push_back(voter.id);
    while (majority_.size() > voters.size() / 2 + 1) take_any(majority_, random_);
    for (const NodeId id : cluster_.ids()) {
      if (std::find(majority_.begin(), majority_.end(), id) == majority_.end()) laggards_.push_back(id);
    }
  }

  /// Returns false unless the cluster can repair itself, and a minority of its voters can lag.
  [[nodiscard]] bool is_possible() const {
    return cluster_.can_salvage() && service_.storage.find && committed().voters.size() >= 3;
  }
  /// Returns when all nodes have booted, and all pauses are over.
  void run() {
    const LogIndex common = ledger_.history.committed();
    const bool has_committed = commit_without_laggards();
    for (const NodeId id : cluster_.ids()) cluster_.crash(id);
    simulation_.heal();
    const bool has_default = stream(~settings_.seed, Purpose::last_copy).chance(500000);
    const Duration patience = kPatienceTimeouts * timeout_;
    cluster_.set_patience(has_default ? CoreOptions{}.torn_write_patience : patience);
    agenda_.note({name_of(Fault::last_copy), {}, {}, {}});

    const LogId last{ledger_.history.committed(), ledger_.history.committed_at(ledger_.history.committed()).term};
    std::swap(majority_.back(), majority_[random_.below(majority_.size())]);
    const NodeId holder = majority_.back();
    majority_.pop_back();
    const bool has_copy =
        has_committed && survey_of(*simulation_.disk(holder), service_.storage, holder).can_read(last);
    if (!has_copy) cluster_.waive(Waiver::last_copy_spared);
    const bool repairs = has_copy && random_.chance(500000) && damage_older_data(holder, common);
    for (const NodeId id : majority_) {
      if (has_copy) tear(id);
      if (repairs && last_of(id) >= last_of(holder)) not_behind_.insert(id);
      cluster_.start(id);
    }
    if (!agenda_.run_for(kPauseTimeouts * timeout_)) return;

    for (const NodeId id : laggards_) cluster_.start(id);
    if (!agenda_.run_for(has_default ? kPauseTimeouts * timeout_ : random_.between(Duration{}, 2 * timeout_))) return;
    cluster_.start(holder);
    cluster_.set_patience(patience);  // the later phases have no operator who would accept a loss
    if (!repairs) return;
    if (!agenda_.run_until([&] { return !simulation_.status(holder).repair.empty(); }, timeout_)) return;
    simulation_.stall_disk(holder, kPauseTimeouts * timeout_);
    agenda_.run_for(kPauseTimeouts * timeout_);
  }

  /// Fails the run if a node has reported a possible loss since run() began.
  void judge() const {
    for (const NodeId id : cluster_.ids()) {
      if (!not_behind_.contains(id) && ledger_.is_member(id) && simulation_.metrics(id).possible_losses != 0)
        fail("iS30", id, "the node gave up a voter that it had to wait for");
    }
  }

 private:
  [[nodiscard]] bool commit_without_laggards() {
    simulation_.partition(laggards_);
    if (!agenda_.run_for(timeout_)) return false;
    const LogIndex before = ledger_.history.committed();
    const auto has_committed = [&] { return ledger_.history.committed() > before; };
    clients_.begin();
    agenda_.run_until(has_committed, kPauseTimeouts * timeout_ + 2 * settings_.clients.patience);
    clients_.stop();
    return has_committed();
  }

  /// Garbles the last write, provided that the storage takes that for a torn one.
  void tear(NodeId id) {
    const FaultFileSystem& disk = *simulation_.disk(id);
    const auto before = service_.storage.find(disk, id, DiskPart::log_tail);
    const std::string contents = before ? disk.contents(before->path).value_or("") : "";
    const std::uint64_t begin = before ? before->offset + before->size : 0;
    const std::uint64_t end = contents.find_last_not_of('\0') + 1;
    if (end <= begin) return;
    std::array garbled{Corruption{Corruption::Kind::overwrite, before->path, begin, std::string(end - begin, '\0')}};
    for (char& byte : garbled.front().bytes) byte = static_cast<char>(random_.draw());
    const DiskSurvey intact = survey_of(disk, service_.storage, id);
    const DiskSurvey after = survey_of(disk, service_.storage, id, garbled);
    if (!after.loss.is_suspected || after.is_damaged || after.hard_state != intact.hard_state) return;
    corrupt_file(simulation_, id, garbled.front());
  }

  [[nodiscard]] LogId last_of(NodeId id) const { return survey_of(*simulation_.disk(id), service_.storage, id).last(); }
  /// Returns false if the disk has no data that the laggards can supply.
  [[nodiscard]] bool damage_older_data(NodeId id, LogIndex common) {
    const FaultFileSystem& disk = *simulation_.disk(id);
    const DiskSurvey intact = survey_of(disk, service_.storage, id);
    const bool has_snapshot = intact.snapshot != LogId{} && intact.snapshot.index <= common;
    const auto range = service_.storage.find(disk, id, has_snapshot ? DiskPart::snapshot : DiskPart::log_middle);
    const auto contents = range ? disk.contents(range->path) : std::nullopt;
    if (!contents || range->size == 0 || range->offset + range->size > contents->size()) return false;
    const std::uint64_t at = range->offset + random_.below(range->size);
    const std::array flip{Corruption{Corruption::Kind::overwrite, range->path, at,
                                     std::string(1, static_cast<char>((*contents)[at] ^ 1))}};
    const DiskSurvey after = survey_of(disk, service_.storage, id, flip);
    const auto is_common = [common](const IndexRange& each) { return each.last <= common; };
    return after.is_damaged && !after.is_lost && after.last() == intact.last() &&
           std::all_of(after.unreadable.begin(), after.unreadable.end(), is_common) &&
           corrupt_file(simulation_, id, flip.front());
  }

  std::vector<NodeId> majority_;
  std::vector<NodeId> laggards_;  // all other nodes
  std::set<NodeId> not_behind_;   // of the holder; only the repair of a newer log holds the patience
};

}  // namespace

std::uint64_t leave_last_copy(const Healed& healed) {
  LastCopy last_copy(healed);
  if (!last_copy.is_possible()) return 0;
  last_copy.run();
  healed.heal();
  last_copy.judge();
  return 1;
}

}  // namespace libraft::testkit
