#include "node/preference.hpp"

#include "core/members.hpp"
#include "core/state.hpp"

#include <algorithm>

namespace libraft::node {
namespace {

/// A node that has handed over in order to stop is gone after this many election timeouts.
constexpr int kPatienceTimeoutsMin = 3;
/// The patience doubles with each transfer up to this, because a node that cannot keep leadership costs availability.
constexpr int kPatienceTimeoutsMax = 192;

}  // namespace

Preference::Preference(const NodeOptions& options, const Parts& parts)
    : options_(options), parts_(parts), patience_timeouts_(kPatienceTimeoutsMin) {
  // Without a pre-vote, the election would depose a leader that has not been heard yet.
  if (options.preferred_leader == options.id && options.core.pre_vote) first_term_ = parts.status.term;
}

bool Preference::hurry_election(bool have_all_answered) {
  if (!first_term_) return false;
  const CoreStatus& status = parts_.status;
  const TimePoint election = core::state_of(parts_.core).timers.election;
  // A jump of the clock would shorten CoreOptions::torn_write_patience.
  const bool is_needless =
      status.leader || status.term != *first_term_ || status.loss != LogLoss{} || election == kNever;
  if (!is_needless && !have_all_answered) return false;
  first_term_.reset();
  if (!is_needless) parts_.clock.skip_to(election);
  return !is_needless;
}

std::optional<TransferRequest> Preference::on_time(std::span<const PeerProgress> followers) {
  if (!options_.preferred_leader) return std::nullopt;
  watch_preferred_leader();
  const PeerProgress* const preferred = find_fit(followers);
  if (preferred == nullptr || term_ != parts_.status.term) transfer_at_ = kNever;
  if (preferred == nullptr) return std::nullopt;
  const TimePoint now = parts_.runtime.now();
  const Duration timeout = options_.core.election_timeout;
  if (transfer_at_ == kNever) {
    if (now >= forgiven_at_) patience_timeouts_ = kPatienceTimeoutsMin;
    term_ = parts_.status.term;
    transfer_at_ = std::max(now + patience_timeouts_ * timeout, distrusted_until_);
  }
  // A transfer to a node that has just gone would refuse commands for an election timeout.
  if (now < transfer_at_ || preferred->silent_for > 2 * options_.core.heartbeat_interval) return std::nullopt;
  transfer_at_ = kNever;
  patience_timeouts_ = std::min(2 * patience_timeouts_, kPatienceTimeoutsMax);
  forgiven_at_ = now + 2 * kPatienceTimeoutsMax * timeout;
  parts_.reporter.log(LogLevel::info, "handing over to node {}, the preferred leader", preferred->id.value);
  return TransferRequest{preferred->id, timeout, now + timeout,
                         detail::make_completion<std::error_code>([](std::error_code) {})};
}

/// A node whose large messages are lost is a fit follower. Without this rule, each other voter would try it in turn.
void Preference::watch_preferred_leader() {
  const CoreStatus& status = parts_.status;
  const bool follows = status.leader == options_.preferred_leader;
  const bool has_entry = status.log_last.term == status.term;
  if (follows && has_entry) distrusted_until_ = TimePoint::min();
  if (!follows || has_entry) {
    without_entry_since_ = kNever;
    return;
  }
  const TimePoint now = parts_.runtime.now();
  const Duration timeout = options_.core.election_timeout;
  without_entry_since_ = std::min(without_entry_since_, now);
  if (now - without_entry_since_ >= timeout) distrusted_until_ = now + kPatienceTimeoutsMax * timeout;
}

bool Preference::is_waiting() const {
  if (!options_.preferred_leader || find_fit(parts_.core.progress()) == nullptr) return false;
  if (transfer_at_ == kNever || term_ != parts_.status.term) return true;
  return transfer_at_ - parts_.runtime.now() <= kPatienceTimeoutsMin * options_.core.election_timeout;
}

/// Returns the preferred node if it could take over now.
const PeerProgress* Preference::find_fit(std::span<const PeerProgress> followers) const {
  const Configuration& members = parts_.core.configuration().value;
  for (const PeerProgress& follower : followers) {
    if (follower.id != options_.preferred_leader || members.goal) continue;
    const Peer* const voter = core::find(members.voters, follower.id);
    const bool is_fit = follower.is_active && follower.state == ProgressState::replicate && !follower.is_behind &&
                        follower.impairment == Impairment::none;
    if (is_fit && voter != nullptr && core::is_same(*voter, {follower.id, follower.disk})) return &follower;
  }
  return nullptr;
}

}  // namespace libraft::node
