#include "run/hosts/guest_group.hpp"

#include "run/hosts/host_settings.hpp"
#include "simulation/hosts.hpp"
#include "simulation/simulated_log.hpp"

#include <libraft/error.hpp>

#include <fmt/format.h>

#include <chrono>
#include <utility>

namespace libraft::testkit {

GuestGroup::GuestGroup(const Service& service, const Settings& first, const Hosts& hosts, GroupId id)
    : hosts_(hosts),
      id_(id),
      service_(hosted(service, id)),
      settings_(guest_settings(first, id)),
      random_(stream(settings_.seed, Purpose::guest)),
      model_(make_model(service_, model_files_)),
      disks_([this](NodeId host) { return cluster_.simulation().disk(host); }, service_.storage.make),
      checks_({.model = model_.get(),
               .disks = &disks_,
               .specification = settings_.specification,
               .is_patient = settings_.is_patient,
               .describe_state = state_describer(service_, &cluster_),
               .has_unread_damage = [this](NodeId host) { return cluster_.has_unread_damage(host); },
               .is_state_disk_to_blame = std::bind_front(&Cluster::is_state_disk_to_blame, &cluster_)}),
      trace_(hosts.watcher != nullptr ? hosts.watcher->of_group(id) : nullptr),
      cluster_(service_, settings_, &hosts.first, id),
      releases_(cluster_, settings_, service_.state_machine_version),
      limits_(checks_.ledger(), cluster_, nullptr, service_.storage, settings_.is_patient),
      agenda_(cluster_.simulation()),
      clients_(service_, cluster_, agenda_, settings_,
               trace_ != nullptr ? std::vector<Watcher*>{&checks_, trace_} : std::vector<Watcher*>{&checks_}) {
  Simulation& simulation = cluster_.simulation();
  watch(simulation, checks_);
  watch(simulation, *this);
  watch(simulation, limits_);
  if (trace_ != nullptr) watch(simulation, *trace_);
  checks_.on_time(agenda_.now());
  clients_.on_broken = [this](std::string sentence) { checks_.verdicts().report("iX1", {}, std::move(sentence)); };
  clients_.misuse.on_violation = [this](const char* rule, std::string sentence) {
    checks_.verdicts().report(rule, {}, std::move(sentence));
  };
  clients_.on_wrong_result = [this](std::string sentence) {
    checks_.verdicts().report("iR4", {}, std::move(sentence));
  };
  for (const NodeId host : cluster_.ids()) replicas_[host] = {};
  if (id.value % 3 != 0) start_clients();
}

void GuestGroup::start_clients() {
  if (!std::exchange(has_clients_, true)) clients_.begin();
}

// The administrator.

void GuestGroup::tend() {
  for (auto& [host, replica] : replicas_) {
    if (agenda_.now() >= replica.due && hosts_.is_serving(host)) tend(host, replica);
  }
  recover();
}

void GuestGroup::tend(NodeId host, Replica& replica) {
  const bool is_upgraded = releases_.is_too_old(host) && releases_.upgrade(host);
  if (cluster_.is_up(host)) {
    if (is_removed_ || is_upgraded || checks_.liveness().has_failed(host)) stop(host, replica);
    return;
  }
  if (is_removed_ && replica.data != Data::none) replica.data = Data::to_remove;
  if (replica.data == Data::to_discard) {
    replica.data = limits_.can_lose_disk(host) ? Data::to_remove : Data::kept;
    if (replica.data == Data::to_remove) {
      cluster_.tell(host, true);
      forget_replica(cluster_.simulation(), host);
      replica.was_discarded = true;
    }
  }
  if (replica.data == Data::to_remove) return remove(host, replica);
  if (is_removed_) return;
  replica.data = Data::kept;
  if (std::exchange(replica.is_state_ahead, false)) {
    cluster_.waive(Waiver::state_deleted);
    cluster_.simulation().state_machine_disk(host).erase_all();
  }
  cluster_.start(host);
}

void GuestGroup::stop(NodeId host, Replica& replica) {
  const std::uint64_t life = cluster_.lives(host);
  if (std::exchange(replica.stopped, life) != life) cluster_.simulation().begin_stop(host);
}

/// After an error or a crash, the log may have the group or not. The administrator then tries again.
void GuestGroup::remove(NodeId host, Replica& replica) {
  const std::uint64_t life = hosts_.first.lives(host);
  if (std::exchange(replica.removing_in, life) == life) return;
  log_of(hosts_.first.simulation(), host).call([this, host, &replica](SharedLog& log) {
    replica.removing_in = 0;
    const std::error_code error = log.remove(id_);
    if (trace_ != nullptr) trace_->on_fault({"group.removal", host, {}, error ? error.message() : "done"});
    if (!error) {
      replica.data = Data::none;
      ++marks_[is_removed_ ? "host_group_removed" : "host_replica_discarded"];
    } else if (hosts_.may_fail(host)) {
      ++marks_["host_removal_failed"];
    } else {
      checks_.verdicts().report("iD7", host, "the removal failed without a fault of the disk: " + log.error_detail());
    }
  });
}

bool GuestGroup::restart(NodeId host, Duration down) {
  if (!cluster_.is_up(host)) return false;
  Replica& replica = replicas_.at(host);
  replica.due = agenda_.now() + down;
  if (settings_.faults.contains(Fault::upgrade)) releases_.install_any(host, random_.draw());
  stop(host, replica);
  return true;
}

bool GuestGroup::discard(NodeId host, Duration down) {
  if (!restart(host, down)) return false;
  replicas_.at(host).data = Data::to_discard;
  return true;
}

void GuestGroup::remove_everywhere(Duration within) {
  is_removed_ = true;
  clients_.stop();
  for (auto& [host, replica] : replicas_) replica.due = agenda_.now() + random_.between(Duration::zero(), within);
}

std::optional<Tenant> GuestGroup::tenant_of(NodeId host) {
  const Data data = replicas_.at(host).data;
  if (is_removed_ && data == Data::none) return std::nullopt;
  return Tenant{id_, &cluster_, &limits_, is_removed_ || data == Data::none || data == Data::to_remove};
}

// Reports of the nodes.

void GuestGroup::on_recovered(NodeId host, const std::optional<RecoveredState>& state) {
  if (std::exchange(replicas_.at(host).was_discarded, false) && state) {
    checks_.verdicts().report("iG1", host, "the group was removed and created again, but has its old data");
  }
  replicas_.at(host).opened_in = hosts_.first.lives(host);
  if (state && state->loss.is_suspected) ++marks_["host_torn_write_suspected"];
}

void GuestGroup::on_salvaged(NodeId host, const Damage& damage) {
  if (damage.unreadable.empty()) {
    if (!damage.state.snapshot) ++marks_["host_snapshot_salvaged"];
  } else if (replicas_.at(host).opened_in == hosts_.first.lives(host)) {
    ++marks_["host_salvage_while_open"];
  }
}

void GuestGroup::on_rebuilt(NodeId, const Rebuilt&, std::error_code error) {
  ++marks_[error ? "host_rebuild_interrupted" : "host_group_repaired"];
}

void GuestGroup::on_crashed(NodeId host) {
  agenda_.in({}, [this, host] { clients_.on_crash(host); });
}

void GuestGroup::on_failed(NodeId host, const Failure& failure) {
  ++marks_["host_group_failed"];
  Replica& replica = replicas_.at(host);
  replica.due = agenda_.now() + std::chrono::seconds(1);
  replica.is_state_ahead = failure.error == errc::state_machine_ahead;
  if (failure.error == errc::unsupported_version && releases_.was_old(host)) {
    releases_.upgrade(host);
    return;
  }
  if (hosts_.may_fail(host) || cluster_.is_state_disk_to_blame(host, failure)) return;
  if (const auto disk = checks_.ledger().disks.find(host); disk != checks_.ledger().disks.end()) {
    const bool is_harmed = disk->second.harm != DiskShadow::Harm::none;
    // A node that is stopping begins no repair. It does so at its next start.
    const bool is_stopping = replica.stopped == cluster_.lives(host) || !hosts_.is_serving(host);
    if (failure.error == errc::corrupt_data && is_stopping && is_harmed) return;
    if (replica.is_state_ahead && (is_harmed || disk->second.has_forgotten())) return;
    if (failure.error == errc::corrupt_data && disk->second.has_forgotten() && !settings_.has_snapshots)
      return cluster_.waive(Waiver::applied_entries_lost);
  }
  checks_.verdicts().report(
      "iD7", host,
      fmt::format("the node failed without a fault of its disk: {} ({})", failure.reason, failure.error.message()));
}

std::string GuestGroup::situation() const {
  return cluster_.situation(checks_.ledger().history.committed_configuration());
}

void GuestGroup::count(std::uint64_t& requests, std::map<std::string, std::uint64_t>& marks) {
  requests += clients_.completed();
  if (checks_.clients().reads_not_judged() != 0) cluster_.waive(Waiver::read_unchecked);
  if (checks_.space().has_excused()) cluster_.waive(Waiver::small_log_kept);
  for (const auto& [mark, times] : checks_.marks()) {
    if (times != 0) marks[std::string(mark)] += times;
  }
  for (const auto& [mark, times] : marks_) marks[mark] += times;
  marks["host_group_slept"] += checks_.sleep().sleeps();
}

}  // namespace libraft::testkit
