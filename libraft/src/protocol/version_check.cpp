#include "protocol/version_check.hpp"

#include <utility>

namespace libraft::protocol {

bool VersionCheck::on_message(const Context& context, const Message& message) {
  const NodeId peer = message.route.from;
  if (const auto* reply = std::get_if<AppendEntriesReply>(&message.body); reply != nullptr && peer == asked_) {
    on_answer(context, peer, reply->announcement.value_or(Announcement{}).versions);
  }
  const bool is_refused = is_refused_ && peer == asked_ && is_request(message.body);
  const Configuration& members = context.members();
  const bool is_old_log =
      members.versions.cluster < kOldestClusterVersion && !members.voters.empty() && context.status.log_last != LogId{};
  if (!is_refused && !is_old_log) return true;
  const auto* const append = std::get_if<AppendEntries>(&message.body);
  if (append != nullptr && append->term == Term{}) return true;  // the same question
  if ((is_refused || append != nullptr) && context.now >= ask_at_) {
    ask_at_ = context.now + context.options.core.heartbeat_interval;
    if (std::exchange(asked_, peer) != peer) is_refused_ = false;
    context.out.messages.push_back({{rpc::route_to(peer, context.status.founder), AppendEntries{}}, {}});
  }
  return !is_refused;
}

void VersionCheck::on_answer(const Context& context, NodeId peer, const MemberVersions& versions) {
  const bool was_refused = std::exchange(is_refused_, !versions.supports({}));
  if (!is_refused_ || was_refused) return;
  context.out.log(LogLevel::warning, "node {} is refused: it {}", peer.value, why_too_old(versions, {}));
}

}  // namespace libraft::protocol
