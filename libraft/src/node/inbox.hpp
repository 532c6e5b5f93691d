// Inbox: holds messages and requests from any thread until the protocol lane takes them.
#pragma once

#include "base/mailbox.hpp"
#include "base/runtime.hpp"
#include "node/budget/request_share.hpp"
#include "node/inspection.hpp"
#include "node/request.hpp"

#include <libraft/logger.hpp>
#include <libraft/message.hpp>
#include <libraft/transport.hpp>

#include <atomic>
#include <cstdint>
#include <memory>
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

/// An ordered client makes requests for calls that began before a stop, so a node that drains still takes those.
enum class Source : bool { user, ordered_client };

/// A request that found the inbox full still passes through it, because it must complete on the protocol lane.
struct IncomingRequest {
  Request request;
  std::error_code refused;  ///< why the request was refused; empty if it was not
  Source source = Source::user;
};

/// True for the requests that control the node itself, or that their callers bound: the bounds do not apply to them.
[[nodiscard]] bool must_not_be_refused(const Request& request);

/// Messages and requests have separate bounds, so a flood of one never blocks the other. The first item after a drain
/// posts the next drain.
///
/// Thread-safe, except take_deliveries and take_requests, which belong to the protocol lane.
class Inbox final : public MessageSink {
 public:
  /// `drain` runs on the protocol lane when the inbox has new items.
  Inbox(base::MailboxLimits limits, Runtime& runtime, Job& drain, std::shared_ptr<Logger> logger)
      : deliveries_(limits), requests_(limits), runtime_(runtime), drain_(drain), logger_(std::move(logger)) {}

  void receive(std::span<Message> messages) override;
  void peer_changed(NodeId peer, PeerEvent event) override;
  void log(LogLevel level, std::string_view line) override;

  /// If the inbox is full, the request comes out as refused with errc::overloaded.
  void put(Request&& request, Source source = Source::user);
  /// Also refuses the requests that do not fit into `share`. Call it before other threads use the inbox.
  void charge_to(RequestShare& share) { share_ = &share; }

  /// Posts the drain job, unless it is posted.
  void wake();
  /// Call it when the drain job begins to run, before taking anything. Items that arrive later post the job again.
  /// It reads the flag too, and so sees the items of each thread that has found the job posted.
  void begin_drain() { is_posted_.exchange(false, std::memory_order_seq_cst); }
  [[nodiscard]] bool is_drain_posted() const { return is_posted_; }
  // Both return how much was taken. Requests beyond the bound are counted, but not their bytes.
  Fill take_deliveries(std::vector<Delivery>& into) {
    const std::size_t bytes = deliveries_.take_all(into);
    return {into.size(), bytes};
  }
  Fill take_requests(std::vector<IncomingRequest>& into) {
    const std::size_t bytes = requests_.take_all(into);
    return {into.size(), bytes};
  }

  /// The number of messages that were dropped because the inbox was full.
  [[nodiscard]] std::uint64_t dropped() const { return dropped_.load(std::memory_order_relaxed); }

 private:
  base::Mailbox<Delivery> deliveries_;
  base::Mailbox<IncomingRequest> requests_;
  Runtime& runtime_;
  Job& drain_;
  RequestShare* share_ = nullptr;
  const std::shared_ptr<Logger> logger_;
  std::atomic<bool> is_posted_{false};
  std::atomic<std::uint64_t> dropped_{0};
};

}  // namespace libraft::node
