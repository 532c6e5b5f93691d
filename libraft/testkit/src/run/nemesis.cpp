#include "run/nemesis.hpp"

#include "simulation/node_access.hpp"

#include <libraft/error.hpp>
#include <libraft/status.hpp>

#include <algorithm>

namespace libraft::testkit {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

/// Draws the strength of a fault, with equal chances for all orders of magnitude.
std::uint32_t strength(const FaultEvent& event, std::uint32_t low, std::uint32_t high) {
  return static_cast<std::uint32_t>(Random(event.draw, 0).log_between(low, high));
}

}  // namespace

void Nemesis::begin(const Plan& plan) {
  // The first leader must choose its versions without the answer of this node.
  Random random = stream(settings_.seed, Purpose::late_start);
  const std::vector<NodeId>& ids = cluster_.ids();
  const bool has_versions = settings_.has(Fault::upgrade) || settings_.has(Fault::old_data);
  if (has_versions && ids.size() >= 3 && random.chance(400000)) {
    const NodeId late = ids[random.below(ids.size())];
    crash_for(late, random.between(Duration::zero(), settings_.under_faults / 2));
  }
  for (const FaultEvent& event : plan) {
    agenda_.at(TimePoint(event.at), [this, event, era = era_] {
      if (era == era_) strike(event);
    });
  }
}

void Nemesis::report(Fault fault, NodeId node, NodeId other, std::string detail) {
  count(fault);
  if (on_strike) on_strike({name_of(fault), node, other, std::move(detail)});
}

void Nemesis::later(Duration duration, std::function<void()> action) {
  agenda_.in(duration, [this, era = era_, action = std::move(action)] {
    if (era == era_) action();
  });
}

NodeId Nemesis::node_or_leader(NodeId wanted, std::uint64_t draw) const {
  if (wanted != NodeId{}) return wanted;
  const NodeId leader = simulation_.leader();
  return leader != NodeId{} ? leader : cluster_.ids()[(draw >> 8) % cluster_.ids().size()];
}

void Nemesis::strike(const FaultEvent& event) {
  const Target target = target_of(event, cluster_.ids().size());
  const NodeId node = node_or_leader(target.node, event.draw);
  if (strikes_state_disk(event.fault)) {
    strike_state(event, node);
  } else if (event.fault < Fault::crash) {
    strike_links(event, target, node);
  } else if (event.fault < Fault::sync_error || event.fault == Fault::stop || event.fault == Fault::membership ||
             event.fault == Fault::upgrade || event.fault == Fault::late_boots) {
    strike_process(event, target, node);
  } else if (event.fault == Fault::crash_after_vote) {
    voters_to_crash_ = target.count;
    crash_for(node_or_leader({}, event.draw), event.lasts);
  } else if (event.fault >= Fault::large_loss) {
    impair(event, (event.draw >> 48) % 2 == 0 ? node_or_leader({}, event.draw) : node);
  } else if (event.fault >= Fault::rot) {
    if (event.fault == Fault::garbled_sector ? can_garble() : cluster_.can_salvage()) strike_data(event, target, node);
  } else {
    strike_disk(event, node);
  }
}

// Links.

void Nemesis::strike_links(const FaultEvent& event, const Target& target, NodeId node) {
  const std::vector<NodeId>& ids = cluster_.ids();
  if (ids.size() < 2) return;
  const NodeId other = target.other != node ? target.other : ids[node.value % ids.size()];
  switch (event.fault) {
    case Fault::partition:
      report(event.fault, target.group != 0 ? NodeId{} : node);
      break;
    case Fault::one_way:
      report(event.fault, node, {}, target.is_incoming ? "does not receive" : "cannot send");
      break;
    case Fault::partial:
      report(event.fault, node, other);
      break;
    case Fault::ring:
      report(event.fault);
      break;
    case Fault::flapping: {
      const Duration period = event.lasts / static_cast<int>(2 * target.count);
      report(event.fault, node, other);
      for (const auto& link : Links{{node, other}, {other, node}}) {
        simulation_.flap(link.first, link.second, period, period);
        later(event.lasts, [this, link = link] { simulation_.flap(link.first, link.second, {}, {}); });
      }
      return;
    }
    case Fault::slow_link:
      report(event.fault, node, other);
      simulation_.set_link(node, other, slowed(settings_.links));
      return later(event.lasts, [this, node, other] { simulation_.set_link(node, other, settings_.links); });
    default:
      return clog_for(event, target, other);
  }
  cut_for(links_cut_by(event.fault, ids, {node, other, target.group, 0, target.is_incoming}), event.lasts);
}

// Clogs one link, or all links to a node one by one, which are then released in the opposite order.
void Nemesis::clog_for(const FaultEvent& event, const Target& target, NodeId node) {
  count(event.fault);
  const Links all = to_or_from(cluster_.ids(), node, true);
  const std::size_t count = target.count > 3 ? all.size() : 1;
  for (std::size_t i = 0; i < count; ++i) {
    const auto& link = all[i];
    const Duration step = event.lasts / static_cast<int>(4 * count) * static_cast<int>(i);
    later(step, [this, link = link] { simulation_.clog(link.first, link.second); });
    later(event.lasts - step, [this, link = link] { simulation_.release(link.first, link.second); });
  }
}

void Nemesis::cut(NodeId from, NodeId to, int difference) {
  int& count = cuts_[{from, to}];
  count += difference;
  simulation_.cut(from, to, count > 0);
}

void Nemesis::cut_for(const Links& links, Duration duration) {
  for (const auto& [from, to] : links) cut(from, to, 1);
  later(duration, [this, links] {
    for (const auto& [from, to] : links) cut(from, to, -1);
  });
}

// Processes.

void Nemesis::strike_process(const FaultEvent& event, const Target& target, NodeId node) {
  if (event.fault == Fault::power_cut || event.fault == Fault::late_boots) {
    report(event.fault);
    const CoreOptions& core = settings_.simulation.core;
    const Duration timeouts =
        10 * core.election_timeout + (settings_.is_patient ? Duration{} : core.torn_write_patience);
    const Duration gap = event.fault == Fault::late_boots ? timeouts * 5 / 4 : Duration{};
    for (const NodeId id : cluster_.ids()) {
      const auto waves = static_cast<int>((event.draw >> (16 + 2 * id.value)) % 3);
      crash_for(id, waves * gap + event.lasts / static_cast<int>(1 + (event.draw >> id.value) % 4));
    }
    return;
  }
  if (!cluster_.is_running(node)) return;
  switch (event.fault) {
    case Fault::crash:
      count(event.fault);
      return crash_for(node, event.lasts);
    case Fault::crash_in_write:
      if (cluster_.has_durable_machines() && (!cluster_.has_disks() || Random(event.draw, 1).chance(500000))) {
        FaultFileSystem& files = simulation_.state_machine_disk(node);
        files.power_off_at(files.calls() + Random(event.draw, 2).log_between(1, 32));
        in_write_[node] = event.lasts;
        return;
      }
      if (!cluster_.has_disks()) {
        count(event.fault);
        return crash_for(node, event.lasts);
      }
      if (target.is_after_rename) {
        simulation_.crash_after_file_call(node, FileCall::rename, target.count);
      } else {
        simulation_.crash_at_file_call(node, target.count);
      }
      in_write_[node] = event.lasts;
      return doom(node);
    case Fault::crash_loop:
      report(event.fault, node);
      return crash_again(node, target.count, event.draw);
    case Fault::pause:
      count(event.fault);
      hold(node, event.lasts, false);
      if (!settings_.has(Fault::suspend) || Random(event.draw, 1).chance(250000)) return;
      report(Fault::suspend, node);
      caretaker_.postpone(event.lasts);
      return suspend_clock(simulation_, node);
    case Fault::stop:
      count(event.fault);
      return stop_for(node, event.lasts);
    case Fault::upgrade:
      report(event.fault, node);
      releases_.install_any(node, event.draw);
      return stop_for(node, event.lasts);
    case Fault::slow_node:
      count(event.fault);
      simulation_.slow_down(node, strength(event, 2, 20));
      return later(event.lasts, [this, node] { simulation_.slow_down(node, 1); });
    case Fault::transfer:
      report(event.fault, node);
      return caretaker_.transfer_leadership(node, event.lasts);
    case Fault::membership:
      return change_members(event, node);
    default:
      report(event.fault, node);
      return caretaker_.take_snapshot(node, event.lasts);
  }
}

// Usually asks the leader. The others must refuse. After a refused growth, the first voters restart one by one.
void Nemesis::change_members(const FaultEvent& event, NodeId node) {
  for (const NodeId id : cluster_.first_voters()) {
    if (cluster_.needs_restart(id) && cluster_.is_running(id) && !is_stopping(id)) return stop_for(id, event.lasts);
  }
  const NodeId leader = simulation_.leader();
  const bool is_mistaken = (event.draw >> 40) % 8 == 0;
  const NodeId at = is_mistaken || leader == NodeId{} ? node : leader;
  report(event.fault, at);
  caretaker_.change_membership(at, 10 * event.lasts, event.draw);
}

void Nemesis::crash_for(NodeId id, Duration duration) {
  if (!cluster_.is_up(id)) return;
  in_write_.erase(id);
  cluster_.crash(id);
  later(duration, [this, id] { restart(id); });
}

void Nemesis::restart(NodeId id) {
  fill_before_start(id);
  cluster_.start(id);
}

// Kills a node that takes too long to stop, like a supervisor.
void Nemesis::stop_for(NodeId id, Duration duration) {
  const std::uint64_t life = cluster_.lives(id);
  stopping_.insert({id, life});
  simulation_.begin_stop(id);
  later(duration, [this, id, life] {
    if (cluster_.lives(id) != life) return;
    if (cluster_.is_up(id)) cluster_.crash(id);
    restart(id);
  });
}

// Crashes the node again during its recovery or shortly after.
void Nemesis::crash_again(NodeId id, std::uint64_t times, std::uint64_t draw) {
  const Duration down = milliseconds(1 + draw % 50);
  const Duration alive = std::chrono::microseconds(1 + (draw >> 8) % 20000);
  crash_for(id, down);
  if (times <= 1) return;
  later(down + alive, [this, id, times, draw] { crash_again(id, times - 1, draw * 3 + 1); });
}

void Nemesis::hold(NodeId id, Duration duration, bool is_disk) {
  healed_at_ = std::max(healed_at_, agenda_.now() + duration);
  if (is_disk) {
    simulation_.stall_disk(id, duration);
  } else {
    simulation_.pause(id, duration);
  }
}

void Nemesis::on_crashed(NodeId id) {
  ++crashes_;
  simulation_.forget_disk_faults(id);  // they do not apply to the next life
  if (era_ == 0 && can_garble() && settings_.has(Fault::garbled_sector)) later({}, [this, id] { garble(id); });
  const auto in_write = in_write_.find(id);
  if (in_write == in_write_.end()) return;
  const Duration down = in_write->second;
  in_write_.erase(in_write);
  report(Fault::crash_in_write, id);
  later(down, [this, id] { restart(id); });
}

// The voter returns at once, so that copies of the request can still reach it.
void Nemesis::on_sent(const Message& message) {
  const auto* vote = std::get_if<RequestVoteReply>(&message.body);
  if (vote == nullptr || !vote->granted || voters_to_crash_ == 0 || era_ != 0) return;
  --voters_to_crash_;
  count(Fault::crash_after_vote);
  later({}, [this, id = message.route.from] { crash_for(id, {}); });
}

void Nemesis::on_stopped(NodeId id) {
  simulation_.forget_disk_faults(id);  // see on_crashed
  in_write_.erase(id);
}

// Acts like an administrator: mends a storage that cannot be salvaged, frees space, upgrades a node that is too old,
// deletes a state that is ahead of its log, and restarts the node.
void Nemesis::on_failed(NodeId id, const Failure& failure) {
  if (failure.error == errc::unsupported_version) releases_.upgrade(id);
  if (given_up_.contains(id)) return;
  later(milliseconds(300), [this, id, life = cluster_.lives(id), error = failure.error] {
    if (life != cluster_.lives(id)) return;
    if (simulation_.is_damaged(id)) cluster_.waive(Waiver::damage_undone);
    simulation_.mend(id);
    make_room(id);
    crash_for(id, milliseconds(100));
    if (error != errc::state_machine_ahead) return;
    cluster_.waive(Waiver::state_deleted);
    simulation_.state_machine_disk(id).erase_all();
  });
}

// Disks and clocks.

void Nemesis::strike_disk(const FaultEvent& event, NodeId node) {
  if (event.fault == Fault::clock_jump) {
    count(event.fault);
    return simulation_.jump_clock(node, event.lasts);
  }
  if (!cluster_.has_disks() || !cluster_.is_running(node)) return;
  if (event.fault == Fault::flip) return flip(node, event);
  if (event.fault == Fault::lost_entries) return lose_entries(node, event.lasts);
  if (event.fault == Fault::lost_disk) return lose_disk(node, event);
  count(event.fault);
  switch (event.fault) {
    case Fault::sync_error:
    case Fault::write_error:
      doom(node);
      return simulation_.fail_file_call(node, event.fault == Fault::sync_error ? FileCall::sync : FileCall::write_at,
                                        errc::io_error, event.draw % 4);
    case Fault::no_space:
      full_.insert(node);
      simulation_.fill_disk(node, strength(event, 1, 500) - 1);
      return later(event.lasts, [this, node] { make_room(node); });
    case Fault::disk_stall:
      return hold(node, event.lasts, true);
    default:
      simulation_.slow_disk(node, strength(event, 2, 200));
      return later(event.lasts, [this, node] { simulation_.slow_disk(node, 1); });
  }
}

// The node may still fail because of the full disk.
void Nemesis::make_room(NodeId id) {
  if (full_.erase(id) == 0) return;
  doom(id);
  simulation_.free_disk(id);
}

// Recovery.

/// Starts the node if necessary and ends its faults. A pause still lasts.
void Nemesis::revive(NodeId id) {
  // Without a scrub, only a start is sure to find damage.
  const bool must_look = settings_.scrub_bytes_per_second == 0 && limits_.is_impaired(id);
  // The reader of a backup uses the disk, so the power can fail while the node is paused.
  const bool must_end =
      cluster_.is_up(id) && (is_stopping(id) || !cluster_.is_running(id) || cluster_.has_lost_power(id) || must_look ||
                             cluster_.quirk(id).fails_restore);
  if (must_look && cluster_.is_running(id)) cluster_.waive(Waiver::restarted_to_find_damage);
  if (simulation_.is_damaged(id)) cluster_.waive(Waiver::damage_undone);
  if (simulation_.is_damaged(id) || must_end) {
    cluster_.crash(id);
    simulation_.mend(id);
  }
  simulation_.forget_disk_faults(id);
  make_room(id);
  simulation_.slow_down(id, 1);
  simulation_.slow_disk(id, 1);
  simulation_.set_timer_delay(id, {});
  cluster_.start(id);
}

void Nemesis::settle(const std::set<NodeId>& core, std::uint64_t draw) {
  ++era_;
  Random random(draw, 0);
  in_write_.clear();
  cluster_.heal_network();
  cuts_.clear();
  for (const NodeId id : cluster_.has_state_disk_faults() ? cluster_.ids() : std::vector<NodeId>{}) {
    state_disk_of(simulation_, id).free();
    state_disk_of(simulation_, id).forget_faults();
  }
  for (const NodeId id : core) revive(id);
  if (settings_.has(Fault::upgrade)) {
    for (const NodeId id : core) upgrade_if_refused(id);
  }
  for (const NodeId id : cluster_.ids()) {
    if (!core.contains(id)) break_for_good(id, core, random);
  }
}

// Nodes of older releases must make progress too, so the administrator upgrades only those that the cluster refuses.
void Nemesis::upgrade_if_refused(NodeId id) {
  if (releases_.is_too_old(id) && releases_.upgrade(id)) {
    cluster_.crash(id);
    cluster_.start(id);
  }
  later(settings_.simulation.core.election_timeout, [this, id] { upgrade_if_refused(id); });
}

void Nemesis::stand_still(NodeId id) {
  simulation_.pause(id, seconds(1));
  later(milliseconds(900), [this, id] { stand_still(id); });
}

// Returns whether the cache can hold the recent entries. Otherwise a leader with a slow disk would read each entry back
// and be too slow.
bool Nemesis::remembers_a_run(NodeId id) const {
  constexpr std::size_t kRunBytes = 64u << 10;
  NodeOptions options;
  options.core = settings_.simulation.core;
  if (settings_.simulation.adjust) settings_.simulation.adjust(id, options);
  return options.core.entry_cache_bytes >= kRunBytes;
}

// Nodes outside of the core reach at most the core, and never each other. They must not be able to lead a part of the
// core, because no protocol could then help the other part.
void Nemesis::break_for_good(NodeId id, const std::set<NodeId>& core, Random& random) {
  given_up_.insert(id);
  const auto cut_all = [&](bool to_others, bool from_others) {
    for (const NodeId other : cluster_.ids()) {
      if (other == id) continue;
      simulation_.cut(id, other, to_others || !core.contains(other));
      simulation_.cut(other, id, from_others || !core.contains(other));
    }
  };
  // A node that can campaign is harmless only with pre-vote and check-quorum. Otherwise its term grows, and its reply
  // to a late message deposes the leader.
  const CoreOptions& options = settings_.simulation.core;
  const bool may_campaign = options.pre_vote && options.check_quorum;
  const std::uint64_t kind = random.below(6);
  if (may_campaign && (kind >= 4 || simulation_.leader() == id) && impair_for_good(id, random))
    return cut_all(false, false);
  if (kind == 0) return cluster_.crash(id);
  cluster_.start(id);
  if (kind == 1) {
    cut_all(true, true);
    stand_still(id);
  } else if (kind == 2) {  // receives messages, but cannot send
    cut_all(true, false);
  } else if (kind == 3) {  // sends messages, but does not receive: it campaigns again and again
    cut_all(!may_campaign, true);
  } else if (kind == 4 && cluster_.has_disks() && may_campaign && remembers_a_run(id)) {
    doom(id);
    cluster_.slow_disk_for_good(id);
  } else {
    cut_all(true, true);
  }
}

void Nemesis::heal_all() {
  ++era_;
  cuts_.clear();
  in_write_.clear();
  given_up_.clear();
  healed_at_ = std::max(healed_at_, agenda_.now() + seconds(1));
  simulation_.heal();
  for (const NodeId id : cluster_.ids()) {
    if (releases_.upgrade(id) || cluster_.needs_restart(id)) cluster_.crash(id);
    revive(id);
  }
}

}  // namespace libraft::testkit
