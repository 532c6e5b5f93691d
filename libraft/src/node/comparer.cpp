#include "node/comparer.hpp"

#include "core/members.hpp"

#include <libraft/error.hpp>

#include <algorithm>
#include <iterator>

namespace libraft::node {
namespace {

/// A round ends without the members that need this many election timeouts more than the leader.
constexpr int kLagTimeoutsMax = 5;
/// The pause is at least this many times as long as a digest takes, so a slow one costs 1 % of the apply lane.
constexpr int kPausesPerDigest = 100;

}  // namespace

// On the leader.

void Comparer::take(VerifyRequest request) {
  if (parts_.status.role != Role::leader) return end_with(request.done, errc::not_leader);
  if (parts_.core.configuration().value.versions.cluster < kComparisonsClusterVersion) {
    return end_with(request.done, errc::cluster_too_old);
  }
  if (size() >= options_.inbox_messages_max) return end_with(request.done, errc::overloaded);
  waiting_.push_back(std::move(request));
  on_time(parts_.runtime.now());
}

void Comparer::on_time(TimePoint now) {
  const bool leads = parts_.status.role == Role::leader;
  if (poll_ && (!leads || round_.term != parts_.status.term)) end_all(errc::not_leader);
  if (!leads) return end_all(errc::not_leader);
  const auto expire = [now](VerifyRequest& request) {
    if (request.deadline <= now) end_with(request.done, errc::timeout);
  };
  const auto drop_late = [&expire](std::vector<VerifyRequest>& requests) {
    std::for_each(requests.begin(), requests.end(), expire);
    std::erase_if(requests, [](const VerifyRequest& request) { return !request.done; });
  };
  drop_late(waiting_);
  if (poll_) drop_late(poll_->requests);
  if (round_.term != parts_.status.term) compared_at_.clear();
  const bool is_requested = !waiting_.empty() && (!poll_ || poll_->requests.empty());
  if (is_requested || (!poll_ && is_due(now))) begin_poll(parts_.status.log_last.index);
  advance_poll();
}

TimePoint Comparer::next_deadline() const {
  TimePoint deadline = kNever;
  for (const VerifyRequest& request : waiting_) deadline = std::min(deadline, request.deadline);
  if (!poll_) return deadline;
  for (const VerifyRequest& request : poll_->requests) deadline = std::min(deadline, request.deadline);
  return deadline;
}

std::vector<NodeId> Comparer::reachable() const {
  std::vector<NodeId> ids;
  for (const PeerProgress& follower : parts_.core.progress()) {
    const bool understands = follower.versions && follower.versions->newest.cluster >= kComparisonsClusterVersion;
    if (follower.is_active && understands) ids.push_back(follower.id);
  }
  return ids;
}

bool Comparer::is_due(TimePoint now) const {
  if (now - paused_since_ < std::max(options_.compare_interval, kPausesPerDigest * digest_time_)) return false;
  if (parts_.core.configuration().value.versions.cluster < kComparisonsClusterVersion) return false;
  const std::vector<NodeId> followers = reachable();
  return std::any_of(followers.begin(), followers.end(), [this](NodeId id) {
    const auto compared = compared_at_.find(id);
    return compared == compared_at_.end() || compared->second != parts_.status.log_last.index;
  });
}

void Comparer::begin_poll(LogIndex at) {
  poll_ = Poll{at, std::exchange(waiting_, {})};
  enter({parts_.status.term, round_.number + 1}, at);
}

void Comparer::advance_poll() {
  if (!poll_) return;
  const TimePoint now = parts_.runtime.now();
  std::vector<NodeId> open = reachable();
  std::erase_if(open, [this](NodeId id) { return poll_->ended.contains(id); });
  if (!offer_.is_pending) {
    const Duration patience = kLagTimeoutsMax * options_.core.election_timeout + digest_time_;
    poll_->give_up_at = std::min(poll_->give_up_at, deadline_after(now, patience));
    if (open.empty() || now >= poll_->give_up_at) return conclude();
  }
  if (now < poll_->ask_at) return;
  poll_->ask_at = now + options_.core.heartbeat_interval / 2;
  for (const NodeId id : open) {
    const CheckpointWanted wanted{round_, poll_->at, comparison_.findings()};
    parts_.sender.submit(note_to(id, parts_.status.founder, wanted));
  }
}

void Comparer::on_answer(const Routing& route, CheckpointOffer offer) {
  const NodeId from = route.from;
  if (!poll_ || offer.round != round_ || offer.is_pending) return;
  if (!core::is_member(parts_.core.configuration().value, from) || !poll_->ended.insert(from).second) return;
  if (offer.checkpoint) {
    offer.checkpoint->disk = route.from_incarnation;
    poll_->checkpoints[from] = *std::move(offer.checkpoint);
    compared_at_[from] = poll_->at;
  } else if (poll_->at != LogIndex{}) {
    parts_.reporter.marks().hit(Mark::checkpoint_missed);
  }
  on_time(parts_.runtime.now());
}

void Comparer::conclude() {
  Poll poll = *std::exchange(poll_, std::nullopt);
  // A member that has missed the findings needs another round, even if the cluster is idle.
  std::erase_if(compared_at_, [&poll](const auto& each) { return !poll.ended.contains(each.first); });
  if (poll.at == LogIndex{}) return;
  paused_since_ = parts_.runtime.now();
  const Configuration& members = parts_.core.configuration().value;
  if (offer_.checkpoint) (poll.checkpoints[self_] = *offer_.checkpoint).disk = incarnation_;
  const auto has_left = [&members](const auto& each) { return !core::is_member(members, each.first); };
  std::erase_if(poll.checkpoints, has_left);
  std::erase_if(compared_at_, has_left);
  const std::vector<Finding> before = comparison_.findings();
  const Verification verification = comparison_.judge(poll.at, poll.checkpoints, members);
  for (VerifyRequest& request : poll.requests) request.done({}, verification);
  if (!waiting_.empty() || comparison_.findings() != before) {
    begin_poll(waiting_.empty() ? LogIndex{} : parts_.status.log_last.index);
    advance_poll();
  }
  act_on(before);
}

void Comparer::end_all(std::error_code error) {
  std::vector<VerifyRequest> requests = std::exchange(waiting_, {});
  if (poll_) std::move(poll_->requests.begin(), poll_->requests.end(), std::back_inserter(requests));
  poll_.reset();
  for (VerifyRequest& request : requests) end_with(request.done, error);
}

// On each member.

void Comparer::serve(const Routing& route, const CheckpointWanted& wanted) {
  const bool is_current =
      parts_.status.leader == route.from && wanted.round.term == parts_.status.term && wanted.round >= round_;
  if (!is_current) return parts_.sender.submit(answer_to(route, parts_.status.founder, Declined{}));
  end_all(errc::not_leader);
  const std::vector<Finding> before = comparison_.findings();
  if (wanted.round != round_) {
    comparison_.adopt(wanted.findings);
    enter(wanted.round, wanted.at);
  }
  parts_.sender.submit(answer_to(route, parts_.status.founder, offer_));
  act_on(before);
}

void Comparer::enter(const RoundId& round, LogIndex at) {
  round_ = round;
  offer_ = {round, false, {}};
  if (at == LogIndex{}) return;
  const auto done = [this, round](std::optional<Checkpoint> checkpoint, Duration took) {
    if (round == round_) on_checkpoint(std::move(checkpoint), took);
  };
  offer_.is_pending = parts_.applier.checkpoint({at, options_.on_different_states != OnDivergence::ignore, done});
}

void Comparer::on_checkpoint(std::optional<Checkpoint> checkpoint, Duration took) {
  if (checkpoint) {
    ++parts_.reporter.metrics().comparisons;
    checkpoint->replica += origin_;
    checkpoint->digest_version = options_.state_machine_version;
    const std::size_t sums_max = parts_.note_bytes_max / sizeof(std::uint64_t);
    checkpoint->reply_sums.resize(std::min(checkpoint->reply_sums.size(), sums_max));
    digest_time_ = took;
  }
  offer_ = {round_, false, std::move(checkpoint)};
  if (poll_) on_time(parts_.runtime.now());
}

void Comparer::act_on(const std::vector<Finding>& before) {
  const std::vector<Finding>& findings = comparison_.findings();
  if (findings.empty() && !before.empty()) parts_.reporter.log(LogLevel::info, "the replicas no longer differ");
  const Divergence* fatal = nullptr;
  for (const Finding& finding : findings) {
    const Divergence& divergence = finding.divergence;
    if (std::find(before.begin(), before.end(), finding) == before.end()) {
      parts_.reporter.log(LogLevel::warning, "node {} has diverged: {}", divergence.node.value, to_string(divergence));
    }
    const OnDivergence choice = divergence.is_of_state ? options_.on_different_states : options_.on_different_replies;
    const bool is_own = divergence.node == self_ && finding.replica == replica();
    if (!is_own || !divergence.is_outvoted || choice != OnDivergence::stop) continue;
    if (fatal == nullptr || !divergence.is_of_state) fatal = &divergence;  // replies have the more exact range
  }
  if (fatal == nullptr) return;
  parts_.reporter.marks().hit(Mark::replica_outvoted);
  parts_.sender.flush();  // a leader has its findings there
  parts_.fail(
      fmt::format("this node has diverged: {}. Find the cause in the state machine. Then move the data of this "
                  "node aside, and start it with the setting that the cluster exists "
                  "(NodeOptions::cluster_exists)",
                  to_string(*fatal)));
}

}  // namespace libraft::node
