// Joining: lets a new node ask any member to have it added as a voter, and answers such requests (§4.2.1).
#pragma once

#include "protocol/context.hpp"

#include <functional>
#include <optional>
#include <string>

namespace libraft::protocol {

/// Only a node that started with an empty log asks, so a removed one does not return by itself. It asks until a
/// committed configuration lists it, because a new leader may drop the first attempt.
class Joining {
 public:
  Joining(const NodeOptions& options, const CoreStatus& status);

  /// See Profiles::judge_growth().
  using JudgeGrowth = std::function<std::optional<std::error_code>(std::size_t voters)>;

  /// `in_use` has the addresses at which this node reaches the members.
  void on_rpc(const Context& context, const rpc::Rpc& rpc, const Configuration& in_use, const JudgeGrowth& judge);
  void on_time(const Context& context);
  [[nodiscard]] TimePoint next_deadline() const { return contact_ ? next_at_ : kNever; }
  [[nodiscard]] bool is_idle() const { return !contact_; }

  /// The member that this node asks. The transport must reach it.
  [[nodiscard]] const std::optional<Peer>& contact() const { return contact_; }

 private:
  void turn_to(const Context& context, const std::optional<Peer>& contact);
  void explain(const Context& context, std::string obstacle);

  std::optional<Peer> contact_;
  TimePoint next_at_;
  unsigned unanswered_ = 0;
  std::string obstacle_;  // logged last
};

}  // namespace libraft::protocol
