// AddressTrial: checks that a majority answers at the new addresses, before a change stores those of living voters.
//
// A stored address holds at once, so a wrong one would leave no majority that could correct it. A leader cannot try its
// own address. If the majority depends on that, the leader hands over, and the next one tries it.
#pragma once

#include "node/address_book.hpp"
#include "node/request.hpp"
#include "node/sender.hpp"

#include <libraft/core.hpp>
#include <libraft/options.hpp>

#include <algorithm>
#include <functional>
#include <optional>
#include <system_error>
#include <utility>
#include <vector>

namespace libraft::node {

/// Protocol lane only. Invariant: each request taken ends here or goes to `proceed`, once.
class AddressTrial {
 public:
  struct Parts {
    const Core& core;
    AddressBook& addresses;
    Sender& sender;
    std::function<void()> use_addresses;  ///< gives the transport those of the address book
    std::function<void(ChangeRequest)> proceed;
    std::function<void(TransferRequest)> transfer;
  };

  AddressTrial(const CoreOptions& options, NodeId self, Parts parts)
      : options_(options), self_(self), parts_(std::move(parts)) {}

  void take(ChangeRequest request, TimePoint now);
  void on_received(const Message& message);
  void on_time(TimePoint now);
  [[nodiscard]] TimePoint next_deadline() const { return std::min(probe_at_, ends_at_); }
  /// Ends the request that waits, if there is one.
  void refuse(std::error_code error);

 private:
  /// Returns true if `goal` gives this node an address that it has neither in the cluster nor in its options.
  [[nodiscard]] bool moves_self(const Membership& goal) const;
  void hand_over(ChangeRequest request, TimePoint now);
  /// Returns true if a quorum answers without the members in `doubtful`.
  [[nodiscard]] bool has_majority_without(const std::vector<Peer>& doubtful) const;

  const CoreOptions& options_;
  const NodeId self_;
  const Parts parts_;
  std::optional<ChangeRequest> request_;
  std::vector<Peer> unproven_;  // the voters that have not answered a probe
  TimePoint probe_at_ = kNever;
  TimePoint ends_at_ = kNever;  // the transport uses the new addresses until then
};

}  // namespace libraft::node
