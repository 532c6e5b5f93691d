// Inbox: decides which messages and requests may wait for the protocol lane, and refuses the others.
#pragma once

#include "base/mailbox.hpp"
#include "base/runtime.hpp"
#include "node/budget/request_share.hpp"
#include "node/cancellations.hpp"
#include "node/inspection.hpp"
#include "node/request.hpp"

#include <libraft/logger.hpp>
#include <libraft/message.hpp>
#include <libraft/transport.hpp>

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string_view>
#include <system_error>
#include <utility>
#include <variant>
#include <vector>

namespace libraft::node {

struct PeerNotice {
  NodeId peer;
  PeerEvent event;
};
/// An item from the transport.
using Delivery = std::variant<Message, PeerNotice>;

/// A request that found the inbox full still passes through it, because it must complete on the protocol lane.
struct IncomingRequest {
  Request request;
  std::error_code refused;  ///< why the request was refused; empty if it was not
};

/// True for the requests that control the node itself, or that their callers bound: the bounds do not apply to them.
[[nodiscard]] bool must_not_be_refused(const Request& request);

/// Messages and requests have a mailbox each, so a flood of one never blocks the other. One job drains both.
///
/// Invariant: that job is posted, once, while items wait. Thread-safe, except take_deliveries and take_requests, which
/// belong to the protocol lane.
class Inbox final : public MessageSink {
 public:
  /// `drain` runs on the protocol lane when the inbox has new items. Requests must also fit into `budget`, unless that
  /// is null, and then must not outlive the inbox.
  Inbox(base::MailboxLimits limits, Runtime& runtime, Job& drain, std::shared_ptr<Logger> logger,
        SharedBudget* budget = nullptr)
      : deliveries_(limits), requests_(limits), runtime_(runtime), drain_(drain), logger_(std::move(logger)) {
    if (budget != nullptr) share_.emplace(*budget);
  }

  void receive(std::span<Message> messages) override;
  void peer_changed(NodeId peer, PeerEvent event) override;
  void log(LogLevel level, std::string_view line) override;

  /// If the inbox is full, the request comes out as refused with errc::overloaded.
  void put(Request&& request);

  /// Posts the drain job, unless it is posted.
  void wake();
  /// Call it when the drain job begins to run, before taking anything. Items that arrive later post the job again.
  /// It reads the flag too, and so sees the items of each thread that has found the job posted.
  void begin_drain() { is_posted_.exchange(false, std::memory_order_seq_cst); }
  [[nodiscard]] bool is_drain_posted() const { return is_posted_; }
  // Both return how much was taken. Requests beyond the bound are counted, but not their bytes.
  Fill take_deliveries(std::vector<Delivery>& into) {
    const std::size_t bytes = deliveries_.take(into);
    return {into.size(), bytes};
  }
  Fill take_requests(std::vector<IncomingRequest>& into) {
    const std::size_t bytes = requests_.take(into);
    return {into.size(), bytes};
  }

  /// Of the requests that have passed this inbox.
  [[nodiscard]] Cancellations& cancellations() { return cancellations_; }
  /// The number of messages that were dropped because the inbox was full.
  [[nodiscard]] std::uint64_t dropped() const { return dropped_.load(std::memory_order_relaxed); }

 private:
  std::optional<RequestShare> share_;
  base::Mailbox<Delivery> deliveries_;
  base::Mailbox<IncomingRequest> requests_;
  Runtime& runtime_;
  Job& drain_;
  const std::shared_ptr<Logger> logger_;
  std::atomic<bool> is_posted_{false};
  std::atomic<std::uint64_t> dropped_{0};
  Cancellations cancellations_{[this] { wake(); }};
};

}  // namespace libraft::node
