#include "protocol/protocol.hpp"

#include "base/overloaded.hpp"
#include "codec/previous_wire.hpp"
#include "codec/rpc_codec.hpp"
#include "core/members.hpp"
#include "core/queries.hpp"
#include "core/strangers.hpp"
#include "protocol/forwarding.hpp"

#include <libraft/error.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <type_traits>
#include <utility>

namespace libraft::protocol {
namespace {

static_assert(std::is_copy_constructible_v<Protocol> && std::is_copy_assignable_v<Protocol>);

template <class... Kinds, class Variant>
bool is_one_of(const Variant& body) {
  return (std::holds_alternative<Kinds>(body) || ...);
}

/// Returns false if a reply has the kind of a request, or the other way round.
bool has_right_direction(const rpc::Rpc& rpc) {
  return is_one_of<rpc::Relayed>(rpc.body) ||
         rpc.is_request == is_one_of<rpc::Handshake, rpc::EntriesWanted, rpc::SnapshotWanted, rpc::AddressesWanted,
                                     rpc::Forwarded, rpc::JoinWanted, rpc::CheckpointWanted>(rpc.body);
}

CoreStart with_rules(CoreStart start, const NodeOptions& options, const Protocol::Setup& setup) {
  start.quiescence_interval = options.sleep_interval;
  start.preferred_leader = options.preferred_leader;
  start.gates_campaigns = setup.gates_campaigns;
  start.reports_readiness = true;
  start.omits_replies = setup.omits_replies;
  start.shares_log = setup.shares_log;
  start.stored_commit = setup.metadata.commit;
  return start;
}

/// Turns the effects that no subsystem takes from a step into actions.
void pass_on(const Effects& wanted, Output& out) {
  if (wanted.permit != Effects::Permit::keep) out.actions.emplace_back(CampaignPermit{wanted.permit});
  if (wanted.handover) {
    out.log(LogLevel::info, "handing over to node {}, {}", wanted.handover->successor.value,
            wanted.handover->is_by_priority ? "which has a higher priority" : "the preferred leader");
    out.actions.emplace_back(HandOver{wanted.handover->successor});
  }
  if (const LogId lost = wanted.lost_commit; lost != LogId{}) {
    out.actions.emplace_back(Failure{
        errc::invariant_violated,
        fmt::format("data loss: the leader lacks entry {} of term {}, which this node knows to be committed. This "
                    "node keeps its data, which may be the only copy. To go on without that entry, move the data of "
                    "this node aside, and start it empty",
                    lost.index.value, lost.term.value)});
  }
  if (wanted.needs_time) out.events.emplace_back(TimeAdvanced{});
}

}  // namespace

Protocol::Protocol(const NodeOptions& options, const CoreStart& start, Setup setup)
    : options_(&options),
      self_(start.recovered.identity),
      core_(core::make_core({options.core, setup.limits}, with_rules(start, options, setup), setup.tombstone)),
      status_(core_.status()),
      awaits_voters_(core::awaits_voters(core_)),
      profiles_(self_.node, {setup.shares_log, setup.rpc_bytes_max, setup.replace_after, setup.first_voters}),
      restore_check_(options, start, setup.judging == Judging::all && setup.metadata.starts.size() <= 1),
      handshake_(options.core, start, std::move(setup.metadata), setup.judging),
      joining_(options, status_),
      addresses_(options, handshake_.metadata().address),
      comparison_(setup.origin, setup.rpc_bytes_max, start.now) {
  handshake_.allow(setup.allowed_history);
  handshake_.store_commit_after(setup.limits.commit_store_delay);
  follow_members();
}

const Event* Protocol::step(TimePoint now, Input& input, Effects& effects, Output& out, const ReadClocks& read_clocks) {
  const Context context{*options_, self_, core_, status_, now, out};
  const Event* handled = nullptr;
  std::visit(base::Overloaded{
                 [&](Event& event) { handled = step_core(context, event, effects); },
                 [&](Tick&) { on_tick(context); },
                 [&](Flush&) { on_flush(context); },
                 [&](ForwardBatch& batch) { forwarding::take(context, std::move(batch)); },
                 [&](BatchAppended& batch) { forwarding::take(context, batch); },
                 [&](PeerLost& lost) { addresses_.take(context, lost); },
                 [&](AddressGiven& given) { addresses_.take(context, given); },
                 [&](ChangeWanted& change) {
                   changes_.push_back(std::move(change));
                   judge_changes(context);
                 },
                 [&](VerifyWanted& request) { comparison_.take(context, request); },
                 [&](CheckpointTaken& taken) { comparison_.take(context, std::move(taken)); },
                 [&](PlainSnapshotSaved& saved) { handshake_.set_plain_snapshot(context, saved.digest); },
                 [&](AllowedHistory& allowed) { handshake_.allow(allowed); },
                 [&](SnapshotFound& found) { repair_source_.on_found(context, found.result); },
                 [&](Supplied& data) { RepairSource::on_supplied(context, data.route, std::move(data.reply)); },
             },
             input);
  if (handled != nullptr && read_clocks) profiles_.on_step(context, *handled, effects, read_clocks);
  if (!is_one_of<Event, Flush, ForwardBatch, BatchAppended>(input)) revise();
  for (const Event& notice : out.notices) {
    Effects passive;
    core::step(core_, now, notice, passive);
    pass_on(passive, out);
  }
  out.notices.clear();
  awaits_voters_ = awaits_voters_ && core::awaits_voters(core_);
  return handled;
}

void Protocol::route(TimePoint now, std::vector<Message>& messages) {
  Output unused;
  relay_.on_sending({*options_, self_, core_, status_, now, unused}, messages,
                    [this](NodeId peer) { return addresses_.is_certain(peer); });
}

const Event* Protocol::step_core(const Context& context, Event& event, Effects& effects) {
  if (auto* received = std::get_if<MessageReceived>(&event)) {
    codec::from_wire(received->message);
    // Each RPC wakes the core.
    if (!on_message(context, received->message) && !core::is_rpc(received->message.body)) return nullptr;
  } else if (const auto* changed = std::get_if<PeerChanged>(&event)) {
    if (!relay_.on_peer_changed(*changed)) return nullptr;
  } else if (auto* round = std::get_if<RoundEnded>(&event)) {
    round->is_busy = round->is_busy || !is_idle();
  } else if (std::holds_alternative<LossAccepted>(event)) {
    repair_source_.accept_loss();
  }
  core::step(core_, context.now, event, effects);
  pass_on(effects, context.out);
  if (core::is_passive(event)) {
    // Comparisons begin with a heartbeat, and a new follower can catch up after the last one.
    if (core::is_quiescent(core_) && comparison_.is_due_early(context))
      context.out.notices.emplace_back(RoundEnded{.is_busy = true});
    return nullptr;
  }
  if (effects.is_dropped) return nullptr;
  status_before_ = status_;
  status_ = core_.status();
  if (members_at_ != core_.configuration().at) {
    follow_members();
    context.out.actions.emplace_back(PeersChanged{});
  }
  for (Outgoing& outgoing : effects.messages) handshake_.attach(context, outgoing.message);
  handshake_.on_step(context, event, status_before_);
  if (effects.refused && effects.refused->reason == PeerRefused::Reason::another_cluster) {
    handshake_.on_refused(context, std::get<MessageReceived>(event).message);
  }
  if (status_.commit != status_before_.commit)
    handshake_.set_address(context, addresses_.on_committed(core_.committed_configuration().value));
  if (effects.restore) comparison_.on_restore();
  return &event;
}

bool Protocol::on_message(const Context& context, const Message& message) {
  const NodeId peer = message.route.from;
  if (!version_check_.on_message(context, message)) return false;
  relay_.on_message(context, message);
  if (awaits_voters_ && is_request(message.body)) handshake_.ask_latecomer(context, peer);
  if (addresses_.has_moved() && is_request(message.body) &&
      !core::is_of_other_cluster(message.route, status_.founder) && addresses_.on_called(peer)) {
    context.out.actions.emplace_back(PeersChanged{});
    revise();
  }
  if (!handshake_.on_message(context, message)) return false;
  if ((!message.note.empty() || core::is_rpc(message.body)) && !on_note(context, message)) return false;
  // An answer through another member does not prove an address.
  if (std::holds_alternative<ProbeReply>(message.body) && message.route.exchange != kRelayedExchange &&
      !core::is_of_other_cluster(message.route, status_.founder)) {
    addresses_.on_probed(context, peer);
    revise();
  }
  return true;
}

bool Protocol::on_note(const Context& context, const Message& message) {
  const auto [rpc, error] = codec::unpack(message);
  if (error) context.out.actions.emplace_back(RpcUnreadable{});
  if (!restore_check_.on_rpc(context, rpc) || !handshake_.on_rpc(context, rpc)) return false;
  // An attached profile counts only after the step of the core.
  if (rpc.is_attached) return handshake_.on_vote(context, message);
  on_rpc(context, rpc);
  return true;
}

void Protocol::on_rpc(const Context& context, const rpc::Rpc& rpc) {
  if (!has_right_direction(rpc) || core::is_of_other_cluster(rpc.route, status_.founder)) {
    const bool lacks_reply = rpc.is_request && !is_one_of<rpc::Handshake>(rpc.body);
    if (lacks_reply) context.out.send(rpc::reply_to(rpc.route, context.members().founder, rpc::Declined{}));
    return;
  }
  if (addresses_.has_moved() && is_one_of<rpc::JoinWanted>(rpc.body))
    return context.reply(rpc.route, rpc::JoinReply{{}, "the node that it asks has moved, or is a copy"});
  RepairSource::on_rpc(context, rpc);
  forwarding::on_rpc(context, rpc);
  joining_.on_rpc(context, rpc, addresses_.in_use(),
                  [&](std::size_t voters) { return profiles_.judge_growth(context, voters); });
  addresses_.on_rpc(context, rpc);
  comparison_.on_rpc(context, rpc);
  profiles_.on_rpc(context, rpc);
  relay_.on_rpc(context, rpc, [this](NodeId peer) { return addresses_.is_certain(peer); });
  revise();
}

void Protocol::on_tick(const Context& context) {
  handshake_.on_time(context);
  restore_check_.on_time(context);
  joining_.on_time(context);
  addresses_.on_time(context);
  comparison_.on_time(context);
  if (core_.next_deadline() <= context.now) context.out.events.emplace_back(TimeAdvanced{});
}

void Protocol::on_flush(const Context& context) {
  judge_changes(context);
  if (awaits_voters_ && handshake_.have_all_answered(context)) {
    context.out.notices.emplace_back(VotersAnswered{});
  }
}

void Protocol::judge_changes(const Context& context) {
  for (ChangeWanted& change : std::exchange(changes_, {})) {
    const auto verdict = profiles_.judge_growth(context, change.is_placed ? 0 : change.goal.voters.size());
    if (!verdict && context.now < change.deadline) {
      changes_.push_back(std::move(change));
    } else if (const std::error_code error = verdict.value_or(errc::timeout)) {
      context.out.actions.emplace_back(ChangeJudged{change.number, error});
    } else {
      addresses_.take(context, std::move(change));
      revise();
    }
  }
}

TimePoint Protocol::next_deadline() const {
  // A peer that is down does not wake a quiescent node. It sends a handshake itself when it starts.
  const TimePoint of_handshake = core::is_quiescent(core_) ? kNever : handshake_.next_deadline();
  return std::min({core_.next_deadline(), of_handshake, side_deadline_});
}

void Protocol::revise() {
  ++revision_;
  side_deadline_ = std::min({restore_check_.next_deadline(), joining_.next_deadline(), addresses_.next_deadline(),
                             comparison_.next_deadline()});
}

void Protocol::prefetch() const {
  platform::prefetch_between(this, &repair_source_);
}

void Protocol::prefetch_members() const {
  core::prefetch(core_);
  relay_.prefetch();
}

/// Returns true if no machine waits for a peer or for the timers of the core.
bool Protocol::is_idle() const {
  return handshake_.is_idle() && joining_.is_idle() && addresses_.is_idle() && comparison_.is_idle() &&
         restore_check_.asked().empty() && changes_.empty();
}

void Protocol::follow_members() {
  members_at_ = core_.configuration().at;
  addresses_.update(core_.configuration().value, core_.address_history());
  relay_.follow(core_.configuration().value, self_.node);
  revise();
}

Configuration Protocol::peers() const {
  Configuration peers = addresses_.peers();
  if (joining_.contact()) peers.learners.push_back(*joining_.contact());
  for (const Peer& asked : restore_check_.asked()) {
    if (!core::is_member(peers, asked.id)) peers.learners.push_back(asked);
  }
  return peers;
}

}  // namespace libraft::protocol
