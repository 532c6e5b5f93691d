#include "protocol/agreement/profiles.hpp"

#include "codec/rpc_codec.hpp"
#include "core/members.hpp"
#include "core/queries.hpp"
#include "core/quorum.hpp"

#include <algorithm>
#include <utility>

namespace libraft::protocol {
namespace {

/// Without stamps, the pause between two questions that a follower ignores grows to 64 election timeouts.
constexpr std::uint8_t kPauseDoublingsMax = 6;
/// Any number may come from the network. Up to this one, which is 35,000 years, no sum or difference overflows.
constexpr std::chrono::seconds kClockMax{std::int64_t{1} << 40};

/// A later answer does not count. An election needs a quicker round trip too (§3.9).
Duration delay_max(const NodeOptions& options) {
  return 2 * options.core.election_timeout;
}

template <class Kind>
std::optional<Kind> attached_to(const Message& message) {
  if (message.note.empty()) return std::nullopt;
  codec::Unpacked unpacked = codec::unpack(message);
  auto* const found = std::get_if<Kind>(&unpacked.rpc.body);
  return found != nullptr ? std::optional(std::move(*found)) : std::nullopt;
}

}  // namespace

void Profiles::on_step(const Context& context, const Event& event, Effects& effects, const ReadClocks& read_clocks) {
  const auto* const received = effects.refused ? nullptr : std::get_if<MessageReceived>(&event);
  if (!context.leads()) {
    if (std::exchange(term_, {}) != Term{}) {
      links_ = std::vector<Link>();
      clock_ = MajorityClock(context.self.node);
    }
    if (received != nullptr && !received->message.note.empty())
      answer(context, received->message, effects, read_clocks);
    return;
  }
  if (context.status.awaits_floor) return;
  bool has_news = follow(context) || std::holds_alternative<TimeAdvanced>(event);
  if (!has_questions_) return;
  if (received != nullptr && take_reply(context, received->message, read_clocks)) has_news = true;
  if (has_news && context.options.stamps_commands) compare_clocks(context, read_clocks());
  if (!effects.messages.empty()) ask_followers(context, effects, read_clocks);
}

// On a follower.

void Profiles::answer(const Context& context, const Message& request, Effects& effects, const ReadClocks& read_clocks) {
  if (context.status.leader != request.route.from || term_of(request.body) != context.status.term) return;
  const auto wanted = attached_to<rpc::ProfileWanted>(request);
  if (!wanted) return;
  if (wanted->clock_error) set_clock_error(context, std::clamp(*wanted->clock_error, -kClockMax, kClockMax));
  for (Outgoing& reply : effects.messages) {
    if (!std::holds_alternative<AppendEntriesReply>(reply.message.body)) continue;
    const rpc::Profile profile{wanted->asked_at, read_clocks().wall, shared_values(context.options, around_)};
    codec::attach(profile, reply.message);
  }
}

void Profiles::set_clock_error(const Context& context, std::chrono::seconds error) {
  constexpr std::chrono::seconds kNone{};
  const bool was_off = std::exchange(clock_error_, error) != kNone;
  if (was_off && error == kNone) context.out.log(LogLevel::info, "the clock of this node is no longer off");
  if (was_off || error == kNone) return;
  context.out.log(LogLevel::warning,
                  "the clock of this node is {} s {} the rest of the cluster. Check the clocks of all members; see "
                  "docs/using/time.md",
                  std::chrono::abs(error).count(), error > kNone ? "ahead of" : "behind");
}

// On the leader.

bool Profiles::follow(const Context& context) {
  const LogId members_at = context.core.configuration().at;
  if (term_ == context.status.term && members_at_ == members_at) return false;
  if (std::exchange(term_, context.status.term) != context.status.term) {
    links_.clear();
    clock_ = MajorityClock(context.self.node);
    if (!context.options.stamps_commands) set_clock_error(context, {});
  }
  members_at_ = members_at;
  std::vector<Link> links;
  for (const NodeId id : core::members(context.members())) {
    Link* const known = find(id);
    if (id != context.self.node) links.push_back(known != nullptr ? *known : Link{id});
  }
  for (const Link& link : links_) {
    if (!core::is_member(context.members(), link.peer)) clock_.forget(link.peer);
  }
  std::sort(links.begin(), links.end(), [](const Link& a, const Link& b) { return a.peer < b.peer; });
  links_ = std::move(links);
  judges_from_ = context.now + delay_max(context.options);
  has_questions_ = true;
  return true;
}

/// A node that has restarted exchanges a handshake with its leader before it follows. It may have other options now.
void Profiles::on_rpc(const Context& context, const rpc::Rpc& rpc) {
  Link* const link = std::holds_alternative<rpc::Handshake>(rpc.body) ? find(rpc.route.from) : nullptr;
  if (link == nullptr) return;
  link->has_answered = false;
  link->pause_doublings = 0;
  link->ask_at = TimePoint::min();
  link->first_asked = kNever;
  has_questions_ = true;
  if (rpc.is_request && clock_.forget(link->peer)) judges_from_ = context.now + delay_max(context.options);
}

bool Profiles::take_reply(const Context& context, const Message& message, const ReadClocks& read_clocks) {
  const auto* const reply = std::get_if<AppendEntriesReply>(&message.body);
  Link* const link = reply != nullptr && reply->term == term_ ? find(message.route.from) : nullptr;
  if (link == nullptr) return false;
  link->is_heard = true;
  auto profile = attached_to<rpc::Profile>(message);
  if (!profile) return false;
  take_profile(context, *link, *std::move(profile), read_clocks());
  has_questions_ = context.options.stamps_commands || !std::ranges::all_of(links_, &Link::has_answered);
  return true;
}

void Profiles::take_profile(const Context& context, Link& link, rpc::Profile profile, const Clocks& clocks) {
  const TimePoint boot = clocks.boot;
  if (profile.asked_at > boot) return;
  if (context.options.stamps_commands && profile.asked_at >= boot - delay_max(context.options)) {
    clock_.note(link.peer, std::clamp(profile.clock, WallTime{}, WallTime(kClockMax)), clocks, boot - profile.asked_at);
    link.unanswered_since = kNever;
  }
  if (profile.asked_at < link.first_asked) return;
  link.has_answered = true;
  link.pause_doublings = 0;
  if (profile.options == shared_values(context.options, around_)) profile.options = std::vector<std::uint64_t>();
  if (link.options == profile.options) return;
  link.options = std::move(profile.options);
  context.out.actions.emplace_back(OptionsReported{});
}

void Profiles::compare_clocks(const Context& context, const Clocks& clocks) {
  for (const Link& link : links_) {
    // The clock of a silent member may have been set since.
    if (link.unanswered_since < clocks.boot - delay_max(context.options)) clock_.forget(link.peer);
  }
  if (clock_.forget_before_step(clocks)) judges_from_ = context.now + delay_max(context.options);
  clock_.adjust(context.members(), clocks, delay_max(context.options), context.options.core.heartbeat_interval);
  const bool was_off = clock_error_ != std::chrono::seconds::zero();
  const auto error = clock_.error_of(context.self.node, context.members(), clocks, was_off);
  if (error && (context.now >= judges_from_ || *error == std::chrono::seconds::zero()))
    set_clock_error(context, *error);
}

void Profiles::ask_followers(const Context& context, Effects& effects, const ReadClocks& read_clocks) {
  const Configuration& members = context.members();
  const bool stamps = context.options.stamps_commands;
  const bool lacks_time = stamps && !stamp(context.options, members, read_clocks());
  if (lacks_time) compare_clocks(context, read_clocks());  // stops the time before the first answer comes
  const bool awaits_replies = !core::awaits_no_replies(context.core);
  for (Outgoing& append : effects.messages) {
    const NodeId peer = append.message.route.to;
    Link* const link = std::holds_alternative<AppendEntries>(append.message.body) ? find(peer) : nullptr;
    if (link == nullptr) continue;
    const bool is_urgent = lacks_time && (core::find(members.voters, peer) != nullptr ||
                                          core::find(members.outgoing_voters, peer) != nullptr);
    const bool is_due = (stamps || !link->has_answered) && link->is_heard && context.now >= link->ask_at;
    if (is_urgent || (is_due && awaits_replies)) ask(context, *link, append.message, read_clocks());
  }
}

void Profiles::ask(const Context& context, Link& link, Message& append, const Clocks& clocks) {
  constexpr std::chrono::seconds kNone{};
  rpc::ProfileWanted wanted{clocks.boot, kNone};
  if (context.options.stamps_commands) {
    wanted.clock_error = clock_.error_of(link.peer, context.members(), clocks, link.is_clock_off);
    if (context.now < judges_from_ && wanted.clock_error != kNone) wanted.clock_error.reset();
    if (wanted.clock_error) link.is_clock_off = wanted.clock_error != kNone;
  }
  codec::attach(wanted, append);
  link.ask_at = context.now + context.options.core.election_timeout * (1 << link.pause_doublings);
  if (!context.options.stamps_commands && link.pause_doublings < kPauseDoublingsMax) ++link.pause_doublings;
  link.is_heard = false;
  link.first_asked = std::min(link.first_asked, clocks.boot);
  link.unanswered_since = std::min(link.unanswered_since, clocks.boot);
}

Profiles::Link* Profiles::find(NodeId peer) {
  const auto found =
      std::partition_point(links_.begin(), links_.end(), [peer](const Link& link) { return link.peer < peer; });
  return found == links_.end() || found->peer != peer ? nullptr : &*found;
}

// What the node uses.

std::optional<WallTime> Profiles::stamp(const NodeOptions& options, const Configuration& members,
                                        const Clocks& clocks) const {
  const std::optional<WallTime> time = clock_.time(members, clocks, delay_max(options));
  return time ? std::optional(std::max(*time, clocks.commands)) : std::nullopt;
}

std::optional<std::error_code> Profiles::judge_growth(const Context& context, std::size_t voters) {
  if (!context.leads() || voters <= context.members().voters.size()) return std::error_code();
  NodeId risk = core::outgrows(voters, around_.first_voters) ? context.self.node : NodeId{};
  for (const PeerProgress& follower : context.core.progress()) {
    Link* const link = follower.is_active ? find(follower.id) : nullptr;
    if (link != nullptr && !link->has_answered) link->ask_at = TimePoint::min();
    if (link != nullptr && link->has_answered && core::outgrows(voters, first_voters_in(link->options)))
      risk = follower.id;
  }
  if (risk != NodeId{}) {
    if (std::exchange(reported_risk_, risk) == risk) return errc::unsafe_growth;
    context.out.log(LogLevel::warning,
                    "the cluster does not grow to {} voters, because node {} could then bootstrap a second one after a "
                    "loss of disks. Restart each first voter with NodeOptions::cluster_exists",
                    voters, risk.value);
    return errc::unsafe_growth;
  }
  const auto is_known = [&](const Peer& voter) {
    const Link* const link = find(voter.id);
    return voter.id == context.self.node || (link != nullptr && link->has_answered) ? 1 : 0;
  };
  return core::quorum_value(context.members(), 0, is_known) != 0 ? std::optional(std::error_code()) : std::nullopt;
}

std::vector<OptionDifference> Profiles::differences(const NodeOptions& options,
                                                    const std::vector<PeerProgress>& followers) const {
  std::vector<OptionDifference> all;
  auto link = links_.begin();
  for (const PeerProgress& follower : followers) {
    while (link != links_.end() && link->peer < follower.id) ++link;
    const bool is_known = link != links_.end() && link->peer == follower.id;
    const auto values = is_known ? std::span(link->options) : std::span<const std::uint64_t>();
    add_differences(follower, values, options, around_, all);
  }
  return all;
}

}  // namespace libraft::protocol
