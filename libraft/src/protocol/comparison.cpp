#include "protocol/comparison.hpp"

#include "core/members.hpp"

#include <libraft/error.hpp>

#include <algorithm>
#include <utility>

namespace libraft::protocol {
namespace {

/// A round ends without the members that need this many election timeouts more than the leader.
constexpr int kLagTimeoutsMax = 5;
/// The pause is at least this many times as long as a digest takes, so a slow one costs 1 % of the apply lane.
constexpr int kPausesPerDigest = 100;

bool is_comparable(const PeerProgress& follower) {
  return follower.is_active && follower.versions;
}

std::vector<NodeId> comparable_followers(const Context& context) {
  std::vector<NodeId> ids;
  for (const PeerProgress& follower : context.core.progress()) {
    if (is_comparable(follower)) ids.push_back(follower.id);
  }
  return ids;
}

void refuse(const Context& context, const VerifyWanted& request, std::error_code error) {
  context.out.actions.emplace_back(Verified{request.number, error});
}

/// Ends the requests whose deadline is at most `until`.
void refuse(const Context& context, std::vector<VerifyWanted>& requests, TimePoint until, std::error_code error) {
  for (const VerifyWanted& request : requests) {
    if (request.deadline <= until) refuse(context, request, error);
  }
  std::erase_if(requests, [until](const VerifyWanted& request) { return request.deadline <= until; });
}

}  // namespace

Failure failure_of_outvoted(const Divergence& divergence, GroupId group) {
  const char* const step =
      group == GroupId{}
          ? "move the data of this node aside, with those of its state machine, and start it with the setting that the "
            "cluster exists (NodeOptions::cluster_exists)"
          : "move the replica to another host, or call GroupHost::remove on this host, move the files of its state "
            "machine aside, and call GroupHost::create";
  const char* const exception =
      divergence.is_of_state ? ""
                             : ". If the replies differ on purpose, set NodeOptions::on_different_replies to `ignore`";
  return {errc::diverged,
          fmt::format("this node has diverged: {}. A restart is no repair. Find the cause in the state machine, and "
                      "check that the other members have a leader. Then {}{}",
                      to_string(divergence), step, exception)};
}

void Comparison::on_rpc(const Context& context, const rpc::Rpc& rpc) {
  if (const auto* wanted = std::get_if<rpc::CheckpointWanted>(&rpc.body)) serve(context, rpc.route, *wanted);
  if (const auto* offer = std::get_if<rpc::CheckpointOffer>(&rpc.body)) on_offer(context, rpc.route, *offer);
  // The peer may have rebuilt its state machine.
  const bool has_started = std::holds_alternative<rpc::Handshake>(rpc.body) && rpc.is_request && !rpc.is_attached;
  if (has_started) compared_at_.erase(rpc.route.from);
}

// On the leader.

void Comparison::take(const Context& context, const VerifyWanted& request) {
  if (!context.leads()) return refuse(context, request, errc::not_leader);
  if (round_.term != context.status.term) abandon_poll(context);
  const auto is_replaced = [&request](const VerifyWanted& each) { return each.number == request.number; };
  std::erase_if(waiting_, is_replaced);
  if (poll_) std::erase_if(poll_->requests, is_replaced);
  waiting_.push_back(request);
  on_time(context);
}

void Comparison::on_time(const Context& context) {
  if (!context.leads()) return abandon_poll(context);
  if (poll_ && round_.term != context.status.term) abandon_poll(context);
  refuse(context, waiting_, context.now, errc::timeout);
  if (poll_) refuse(context, poll_->requests, context.now, errc::timeout);
  if (context.status.awaits_floor) return;
  if (round_.term != context.status.term) compared_at_.clear();
  const bool is_requested = !waiting_.empty() && (!poll_ || poll_->requests.empty());
  if (is_requested || (!poll_ && is_due(context))) {
    begin_poll(context, context.status.log_last.index);
  } else if (!poll_ && is_due_early(context)) {
    // Only a checkpoint shows whether there is a digest. Without one, the start of many groups must cost no message.
    const bool has_digest = offer_.checkpoint.has_value();
    begin_poll(context, context.status.log_last.index);
    if (!has_digest) poll_->ask_at = kNever;
  }
  advance_poll(context);
}

TimePoint Comparison::next_deadline() const {
  TimePoint deadline = kNever;
  for (const VerifyWanted& request : waiting_) deadline = std::min(deadline, request.deadline);
  if (!poll_) return deadline;
  for (const VerifyWanted& request : poll_->requests) deadline = std::min(deadline, request.deadline);
  return deadline;
}

bool Comparison::is_due(const Context& context) const {
  if (context.now - paused_since_ < std::max(context.options.compare_interval, kPausesPerDigest * digest_time_))
    return false;
  const std::vector<NodeId> followers = comparable_followers(context);
  return std::any_of(followers.begin(), followers.end(), [&](NodeId id) {
    const auto compared = compared_at_.find(id);
    return compared == compared_at_.end() || compared->second.at != context.status.log_last.index;
  });
}

bool Comparison::is_due_early(const Context& context) const {
  if (!context.leads() || lacks_digest() || context.options.compare_interval == Duration::max()) return false;
  if (context.now - paused_since_ < kPausesPerDigest * digest_time_) return false;
  const std::vector<PeerProgress> followers = context.core.progress();
  return std::any_of(followers.begin(), followers.end(), [this](const PeerProgress& follower) {
    const auto compared = compared_at_.find(follower.id);
    return is_comparable(follower) && (compared == compared_at_.end() || compared->second.disk != follower.disk);
  });
}

void Comparison::begin_poll(const Context& context, LogIndex at) {
  poll_ = Poll{at, std::exchange(waiting_, {})};
  enter(context, {context.status.term, round_.number + 1}, at);
}

void Comparison::advance_poll(const Context& context) {
  if (!poll_) return;
  const CoreOptions& options = context.options.core;
  std::vector<NodeId> open = comparable_followers(context);
  std::erase_if(open, [this](NodeId id) { return poll_->ended.contains(id); });
  if (!offer_.is_pending) {
    const Duration lag_max = kLagTimeoutsMax * options.election_timeout + digest_time_;
    poll_->give_up_at = std::min(poll_->give_up_at, context.now + lag_max);
    if (open.empty() || context.now >= poll_->give_up_at) return conclude(context);
  }
  if (context.now < poll_->ask_at) return;
  poll_->ask_at = context.now + options.heartbeat_interval / 2;
  for (const NodeId id : open) context.request(id, rpc::CheckpointWanted{round_, poll_->at, findings_.all()});
}

void Comparison::on_offer(const Context& context, const Routing& route, rpc::CheckpointOffer offer) {
  const NodeId from = route.from;
  if (!poll_ || offer.round != round_ || offer.is_pending) return;
  if (!core::is_member(context.members(), from) || !poll_->ended.insert(from).second) return;
  if (offer.checkpoint) {
    offer.checkpoint->disk = route.from_incarnation;
    poll_->checkpoints[from] = *std::move(offer.checkpoint);
    compared_at_[from] = {poll_->at, route.from_incarnation};
  } else if (poll_->at != LogIndex{}) {
    context.out.mark(Mark::checkpoint_missed);
  }
  on_time(context);
}

void Comparison::conclude(const Context& context) {
  Poll poll = *std::exchange(poll_, std::nullopt);
  // A member that has missed the findings needs another round, even if the cluster is idle.
  std::erase_if(compared_at_, [&poll](const auto& each) { return !poll.ended.contains(each.first); });
  if (poll.at == LogIndex{}) return;
  paused_since_ = context.now;
  const Configuration& members = context.members();
  if (offer_.checkpoint) (poll.checkpoints[context.self.node] = *offer_.checkpoint).disk = context.self.incarnation;
  const auto has_left = [&members](const auto& each) { return !core::is_member(members, each.first); };
  std::erase_if(poll.checkpoints, has_left);
  std::erase_if(compared_at_, has_left);
  const std::vector<Finding> before = findings_.all();
  const Verification verification = findings_.judge(poll.at, poll.checkpoints, members);
  for (const VerifyWanted& request : poll.requests)
    context.out.actions.emplace_back(Verified{request.number, verification});
  if (!waiting_.empty() || findings_.all() != before) {
    begin_poll(context, waiting_.empty() ? LogIndex{} : context.status.log_last.index);
    advance_poll(context);
  }
  act_on(context, before);
}

void Comparison::abandon_poll(const Context& context) {
  refuse(context, waiting_, kNever, errc::not_leader);
  if (poll_) refuse(context, poll_->requests, kNever, errc::not_leader);
  poll_.reset();
}

// On each member.

void Comparison::serve(const Context& context, const Routing& route, const rpc::CheckpointWanted& wanted) {
  const CoreStatus& status = context.status;
  const bool is_current = status.leader == route.from && wanted.round.term == status.term && wanted.round >= round_;
  if (!is_current) return context.reply(route, rpc::Declined{});
  abandon_poll(context);
  const std::vector<Finding> before = findings_.all();
  if (wanted.round != round_) {
    findings_.adopt(wanted.findings);
    enter(context, wanted.round, wanted.at);
  }
  context.reply(route, offer_);
  act_on(context, before);
}

void Comparison::enter(const Context& context, const rpc::RoundId& round, LogIndex at) {
  round_ = round;
  offer_ = {round, at != LogIndex{}, {}};
  const bool has_digest = context.options.on_different_states != OnDivergence::ignore;
  if (offer_.is_pending) context.out.actions.emplace_back(TakeCheckpoint{round, at, has_digest});
}

void Comparison::take(const Context& context, CheckpointTaken&& taken) {
  if (taken.round != round_) return;
  if (std::optional<Checkpoint>& checkpoint = taken.checkpoint) {
    checkpoint->replica += origin_;
    checkpoint->digest_version = context.options.state_machine_version;
    checkpoint->reply_sums.resize(std::min(checkpoint->reply_sums.size(), rpc_bytes_max_ / sizeof(std::uint64_t)));
    digest_time_ = taken.took;
  }
  offer_ = {round_, false, std::move(taken.checkpoint)};
  if (poll_ && poll_->ask_at == kNever) {
    if (lacks_digest()) return poll_.reset();
    poll_->ask_at = context.now;
  }
  if (poll_) on_time(context);
}

void Comparison::act_on(const Context& context, const std::vector<Finding>& before) {
  const NodeOptions& options = context.options;
  if (findings_.all().empty() && !before.empty()) context.out.log(LogLevel::info, "the replicas no longer differ");
  const Divergence* fatal = nullptr;
  for (const Finding& finding : findings_.all()) {
    const Divergence& divergence = finding.divergence;
    if (std::find(before.begin(), before.end(), finding) == before.end()) {
      context.out.log(LogLevel::warning, "node {} has diverged: {}", divergence.node.value, to_string(divergence));
    }
    const OnDivergence choice = divergence.is_of_state ? options.on_different_states : options.on_different_replies;
    const bool is_own = divergence.node == context.self.node && finding.replica == origin_ + restores_;
    if (!is_own || !divergence.is_outvoted || choice != OnDivergence::stop) continue;
    if (fatal == nullptr || !divergence.is_of_state) fatal = &divergence;  // replies have the more exact range
  }
  if (fatal == nullptr) return;
  context.out.mark(Mark::replica_outvoted);
  verdict_ = *fatal;
  context.out.actions.emplace_back(failure_of_outvoted(*fatal, context.self.group));
}

}  // namespace libraft::protocol
