#include "node/health/subsystem.hpp"

#include "base/index_bump.hpp"
#include "core/members.hpp"
#include "core/queries.hpp"
#include "node/advice.hpp"

#include <utility>
#include <vector>

namespace libraft::node {
namespace {

/// A restarted node answers within this many election timeouts, so it causes no warning.
constexpr int kSilentElectionTimeouts = 3;

}  // namespace

HealthSubsystem::HealthSubsystem(const Services& node)
    : Subsystem(node),
      health_(node.options, node.reporter),
      maintenance_(
          node.options, node.storage, node.runtime,
          {node.events, node.reporter, [this](std::optional<std::uint64_t> free) { on_measured(free); }, node.lane,
           [this] {
             if (share_) share_->alert_all(node_.runtime.now());
           }}),
      peers_(node.protocol.self().node, kSilentElectionTimeouts * node.options.core.election_timeout, node.reporter) {}

void HealthSubsystem::begin() {
  watch_members();
  on_measured(node_.free_bytes);  // the first reply to a leader must show a lack of space
  if (!node_.verified_plain) return;
  // The scrub verifies what the lazy start has skipped.
  maintenance_.scrub_at_once();
  node_.events.post(protocol::PlainSnapshotSaved{*node_.verified_plain});
}

void HealthSubsystem::on_step(Step& step) {
  watch_space(step);
  watch_peers(step);
  watch_members();
  const auto* const saved = std::get_if<SnapshotSaved>(&step.event);
  if (saved != nullptr && !saved->error && node_.verified_plain && node_.machine.are_snapshots_plain()) {
    node_.events.post(protocol::PlainSnapshotSaved{saved->meta.digest[0]});
  }
}

void HealthSubsystem::on_notice(Notice& notice) {
  if (share_ && std::holds_alternative<PermitsChanged>(notice)) {
    if (share_->take_alert()) maintenance_.tend_at_once();
    share_->follow(health_.space());
    follow_room(usage());
  }
  if (std::holds_alternative<OptionsChanged>(notice)) {
    health_.on_options_changed();
    maintenance_.on_options_changed();
    peers_.set_silence_max(kSilentElectionTimeouts * node_.options.core.election_timeout);
  }
  if (std::holds_alternative<StopBegun>(notice)) {
    health_.on_stop_begun();
    update_health();
  }
  if (!std::holds_alternative<TransportStarted>(notice)) return;
  has_transport_ = true;
  certificate_expiry_ = node_.transport.certificate_expiry();
}

void HealthSubsystem::on_time(TimePoint now) {
  std::vector<PeerProgress> followers = node_.core.progress();
  watch_options(followers);
  peers_.on_time(core::awake_time(node_.core, now), node_.status, node_.protocol.addresses().in_use());
  report_lost_peers(now);
  if (now >= stranger_until_) stranger_.reset();
  maintenance_.on_time(now);
  update_health();
  log_problems(now, std::move(followers));
  if (!has_transport_) return;
  certificate_expiry_ = node_.transport.certificate_expiry();
  link_errors_ = node_.transport.link_errors();
  // A shared endpoint also knows the peers of other groups.
  std::erase_if(link_errors_,
                [this](const auto& link) { return !core::is_member(node_.protocol.addresses().in_use(), link.first); });
}

TimePoint HealthSubsystem::next_deadline() const {
  const bool rests = core::is_quiescent(node_.core) && !(share_ && share_->tends_in_sleep());
  return rests ? maintenance_.next_deadline_in_sleep() : maintenance_.next_deadline();
}

void HealthSubsystem::describe_peers(RoundStatus& status) const {
  for (PeerProgress& follower : status.followers) follower.round_trip = round_trips_.of(follower.id);
  status.silent = peers_.silent();
  if (status.founding_risk != founding_risk_) status.founding_risk = founding_risk_;
}

void HealthSubsystem::describe(RoundStatus& status) const {
  const Impairment own = health_.reported();
  const bool is_stalled = own == Impairment::none && node_.status.is_replication_stalled;
  status.impairment = is_stalled ? Impairment::stalled_replication : own;
  status.space = health_.space().space();
  status.stranger = stranger_;
  if (status.option_differences != option_differences_) status.option_differences = option_differences_;
  status.link_errors = link_errors_;
  status.certificate_expiry = certificate_expiry_;
}

void HealthSubsystem::close() {
  maintenance_.close();
  share_.reset();
}

// The lanes and the volume.

bool HealthSubsystem::on_appended(std::uint64_t bytes) {
  if (!share_) return health_.space().on_appended(bytes);
  return bytes != 0 && share_->on_appended(bytes, health_.space());
}

/// A shared log is tended once for all groups. So after an append, it is enough that one of them wakes for that.
bool HealthSubsystem::leaves_upkeep_to_others(const PersistBatch& batch, TimePoint now) {
  const bool is_append = !batch.hard_state && !batch.truncate_from && !batch.new_start && !batch.publish;
  if (!share_ || node_.options.sleep_interval == Duration::zero() || !is_append) return false;
  return !health_.health().trailing_bytes_max && !share_->claim_upkeep(now, Maintenance::kInterval);
}

void HealthSubsystem::watch_space(const Step& step) {
  const SpaceWatch& space = health_.space();
  if (const auto& batch = step.effects.persist) {
    if (on_appended(charged_bytes(batch->entries))) maintenance_.measure();
    leaves_upkeep_to_others(*batch, step.now) ? maintenance_.postpone(step.now) : maintenance_.on_written();
    if (space.is_exhausted()) update_health();
  }
  const auto* const persisted = std::get_if<Persisted>(&step.event);
  if (persisted != nullptr && on_appended(persisted->padding_bytes)) maintenance_.measure();
  const CoreStatus& status = node_.status;
  const bool has_compacted = status.log_start != step.before.log_start || status.snapshot != step.before.snapshot;
  const auto* const saved = std::get_if<SnapshotSaved>(&step.event);
  const bool needs_no_reserve = saved != nullptr && saved->error == errc::no_snapshot;
  if ((has_compacted || needs_no_reserve) && health_.health().trailing_bytes_max) maintenance_.measure();
}

void HealthSubsystem::on_measured(std::optional<std::uint64_t> free_bytes) {
  if (!free_bytes) return health_.space().forget();
  if (node_.events.activity().is_disk_full) free_bytes = 0;  // a failed write proves more than a measurement
  const SpaceUsage used = usage();
  share_ ? share_->on_measured(*free_bytes, used, health_.space()) : health_.space().measure(*free_bytes, used);
  follow_room(used);
}

SpaceUsage HealthSubsystem::usage() const {
  const Activity activity = node_.events.activity();
  SpaceUsage usage = usage_of(node_.core);
  usage.unwritten = activity.unwritten_bytes;
  usage.lacks_inodes = maintenance_.lacks_inodes();
  // The storage gets no received snapshot of a DurableState, and the next one of its own is a placeholder.
  usage.has_durable_state = node_.machine.area() != nullptr;
  if (usage.has_durable_state) usage.incoming = 0;
  if (activity.is_snapshot_oversized) usage.snapshot = 0;
  return usage;
}

void HealthSubsystem::follow_room(const SpaceUsage& usage) {
  const bool wants_snapshot = health_.space().wants_snapshot(usage, node_.runtime.now());
  update_health();
  if (wants_snapshot) node_.events.deliver(SnapshotRequested{});
}

void HealthSubsystem::update_health() {
  if (health_.update(node_.events.activity(), node_.runtime.now()))
    node_.events.notify(HealthChanged{health_.health()});
}

// The peers and the members.

void HealthSubsystem::watch_peers(const Step& step) {
  for (const Outgoing& outgoing : step.effects.messages) round_trips_.on_sent(outgoing.message, step.now);
  if (const auto* received = std::get_if<MessageReceived>(&step.event)) {
    peers_.on_message(received->message.route.from, core::awake_time(node_.core, step.now));
    round_trips_.on_received(received->message, step.now);
  } else if (const auto* changed = std::get_if<PeerChanged>(&step.event)) {
    const bool is_lost = changed->event == PeerEvent::unreachable;
    if (is_lost || changed->event == PeerEvent::reachable) peers_.on_reachable(changed->peer, !is_lost);
    if (is_lost) report_lost_peers(step.now);
  }
}

void HealthSubsystem::watch_options(const std::vector<PeerProgress>& followers) {
  option_differences_ = node_.protocol.profiles().differences(node_.options, followers);
}

/// Leaves out what is logged where it happens.
void HealthSubsystem::log_problems(TimePoint now, std::vector<PeerProgress> followers) {
  Status seen;
  seen.identity.node = node_.protocol.self().node;
  seen.state = NodeState::running;
  seen.role = Role::leader;
  seen.leader = seen.identity.node;
  seen.versions = seen.configuration.versions = node_.core.committed_configuration().value.versions;
  if (std::exchange(versions_, seen.versions) != seen.versions) {
    node_.reporter.log(LogLevel::info, "the cluster has version {} and state machine version {}", seen.versions.cluster,
                       seen.versions.state_machine);
  }
  seen.own_versions = node_.versions.announced;
  if (!health_.waits_for_restore()) seen.impairment = health_.reported();
  seen.space = health_.space().space();
  seen.option_differences = option_differences_;
  if (node_.status.log_last == LogId{}) seen.abstention = bootstrap_wait(node_.protocol.missing_first_voters());
  for (PeerProgress& follower : seen.progress = std::move(followers)) {
    follower.availability = Availability::available;
    follower.relayed_by = {};
  }
  log_.update(now, seen.identity.node, problems_of(seen, {}, {}), node_.reporter);
}

void HealthSubsystem::report_lost_peers(TimePoint now) {
  for (const NodeId id : peers_.take_lost(core::awake_time(node_.core, now))) {
    node_.events.post(protocol::PeerLost{id, node_.reporter.is_placed()});
  }
}

void HealthSubsystem::on_stranger(const protocol::StrangerMet& met) {
  stranger_ = met.node;
  stranger_until_ = node_.runtime.now() + kSilentElectionTimeouts * node_.options.core.election_timeout;
  node_.reporter.on_refused({met.node, met.incarnation, PeerRefused::Reason::another_cluster},
                            base::is_bumped(node_.status.commit));
}

void HealthSubsystem::watch_members() {
  const ConfigurationAt& members = node_.core.configuration();
  if (std::exchange(members_at_, members.at) == members.at) return;
  node_.reporter.on_members(members);
  const bool was_safe = founding_risk_.empty();
  founding_risk_ = node_.is_placed_group() ? "" : founding_risk_of(node_.first_voters, members.value);
  if (was_safe && !founding_risk_.empty()) node_.reporter.log(LogLevel::warning, "{}", founding_risk_);
  const Identity& self = node_.protocol.self();
  const bool was_replacing = std::exchange(is_replacing_, is_replacing(members.value, self));
  if (was_replacing && !is_replacing_ && core::find(members.value.voters, self.node) != nullptr) {
    node_.reporter.on_readmitted();
  }
}

}  // namespace libraft::node
