// Joiner: lets a new node ask any member to have it added as a voter, and answers such requests.
#pragma once

#include "node/address_book.hpp"
#include "node/notes.hpp"
#include "node/reporter.hpp"
#include "node/sender.hpp"

#include <libraft/core.hpp>
#include <libraft/options.hpp>

#include <functional>
#include <optional>
#include <string>

namespace libraft::node {

/// Protocol lane only. Only a node that started with an empty log asks, so a removed one does not return by itself. It
/// asks until a committed configuration lists it, because a new leader may drop the first attempt.
class Joiner {
 public:
  struct Parts {
    const Core& core;
    const CoreStatus& status;
    const AddressBook& addresses;
    Sender& sender;
    Reporter& reporter;
    std::function<void()> on_contact_changed;
  };

  Joiner(const NodeOptions& options, NodeId self, Parts parts);

  /// The member that this node asks. The transport must reach it.
  [[nodiscard]] const std::optional<Peer>& contact() const { return contact_; }
  void on_time(TimePoint now);
  void on_answer(NodeId from, const JoinReply& answer);
  [[nodiscard]] TimePoint next_deadline() const { return contact_ ? next_at_ : kNever; }

  /// Answers the request. Returns the change that adds its sender, if this node can begin it now.
  [[nodiscard]] std::optional<ChangeRequested> serve(const Routing& route, const JoinWanted& wanted);

 private:
  void turn_to(const std::optional<Peer>& contact);
  void explain(std::string obstacle);
  [[nodiscard]] bool waits_for_absent_joiners() const;

  const NodeOptions& options_;
  const NodeId self_;
  const Parts parts_;
  std::optional<Peer> contact_;
  TimePoint next_at_;
  unsigned unanswered_ = 0;
  std::string obstacle_;  // logged last
};

}  // namespace libraft::node
