#include "transport/tcp/shared/running_endpoint.hpp"

#include <asio/post.hpp>

#include <algorithm>
#include <limits>
#include <utility>

namespace libraft::transport {
namespace {

/// The outlets bound what waits for a connection.
TcpOptions without_queue_limit(TcpOptions options) {
  options.queue_bytes_max = std::numeric_limits<std::size_t>::max();
  return options;
}

}  // namespace

RunningEndpoint::RunningEndpoint(const Identity& self, const TcpOptions& options, std::shared_ptr<Logger> logger)
    : self_(self),
      groups_(std::move(logger)),
      engine_(self, without_queue_limit(options), groups_),
      switchboard_(engine_.shared(), groups_, options.queue_bytes_max) {}

RunningEndpoint::~RunningEndpoint() {
  engine_.stop([this] { switchboard_.close(); });
}

std::error_code RunningEndpoint::start(std::string& problem) {
  const threads::ThreadPool::Blocking blocking;  // so that nothing is deferred for which the destructor would wait
  if (const std::error_code error = engine_.start(switchboard_.port(), problem)) return error;
  engine_.schedule([this] { switchboard_.keep_beating(); });
  return {};
}

std::optional<RunningEndpoint::Ticket> RunningEndpoint::start_group(GroupId group, MessageSink& sink) {
  Ticket ticket{std::make_shared<GroupGate>(group, sink)};
  const std::lock_guard lock(mutex_);
  if (!started_.insert(group).second) return std::nullopt;
  changes_.push_back({Change::Kind::start, ticket.gate, waiting_.size()});
  wake();
  return ticket;
}

void RunningEndpoint::set_peers(Ticket& ticket, std::span<const Peer> peers) {
  const std::lock_guard lock(mutex_);
  renew(ticket);
  if (!ticket.peers_at) {
    changes_.push_back({Change::Kind::peers, ticket.gate, waiting_.size()});
    ticket.peers_at = changes_.size() - 1;
  }
  changes_[*ticket.peers_at].peers.assign(peers.begin(), peers.end());
  wake();
}

void RunningEndpoint::send(Ticket& ticket, std::span<Message> messages) {
  // The strand never blocks, so this many messages only wait if the logger of the user does, or if a group floods it.
  constexpr std::size_t kWaitingMax = 65536;
  constexpr std::size_t kAssuredMessages = 16;  // of each group, beyond that
  std::vector<NodeId> losers;
  {
    const std::lock_guard lock(mutex_);
    renew(ticket);
    for (Message& message : messages) {
      const Routing& route = message.route;
      if (route.cluster != self_.cluster || route.group != ticket.gate->group() || route.from != self_.node) continue;
      if (waiting_.size() < kWaitingMax || ticket.messages < kAssuredMessages) {
        waiting_.push_back(std::move(message));
        ++ticket.messages;
      } else if (losers.empty() || losers.back() != route.to) {
        losers.push_back(route.to);
      }
    }
    wake();
  }
  for (const NodeId peer : losers) ticket.gate->report(peer, PeerEvent::dropped);
}

void RunningEndpoint::stop_group(const Ticket& ticket) {
  ticket.gate->close();
  const std::lock_guard lock(mutex_);
  started_.erase(ticket.gate->group());
  changes_.push_back({Change::Kind::stop, ticket.gate, waiting_.size()});
  if (!threads::ThreadPool::must_not_block()) return wake();
  if (std::exchange(is_awake_, true)) return;
  // wake() would defer. The caller may destroy the endpoint next, and would then wait for its own thread.
  asio::post(engine_.shared().executor, [this] { engine_.shared().guard([this] { take(); }); });
}

/// Forgets what the group had in a batch that the strand has taken. Call it with the lock.
void RunningEndpoint::renew(Ticket& ticket) const {
  if (std::exchange(ticket.batch, batch_) == batch_) return;
  ticket.messages = 0;
  ticket.peers_at.reset();
}

/// Schedules once for everything that arrives until the strand takes it. The strand runs after the groups that are
/// ready now, so their messages share its writes. Call it with the lock.
void RunningEndpoint::wake() {
  if (!std::exchange(is_awake_, true)) engine_.schedule([this] { take(); });
}

void RunningEndpoint::take() {
  std::vector<Change> changes;
  taken_.clear();
  {
    const std::lock_guard lock(mutex_);
    is_awake_ = false;
    ++batch_;
    changes.swap(changes_);
    taken_.swap(waiting_);
  }
  // Each step has a guard of its own, so that an exception does not cost the other groups their changes.
  const Shared& shared = engine_.shared();
  std::size_t sent = 0;
  const auto send_up_to = [&](std::size_t end) {
    shared.guard([&] { switchboard_.send(std::span(taken_).subspan(sent, end - sent)); });
    sent = end;
  };
  for (const Change& change : changes) {
    send_up_to(change.after_messages);
    shared.guard([&] { apply(change); });
  }
  send_up_to(taken_.size());
  switchboard_.finish_batch();
  // Thousands of groups that start together leave many megabytes here, which an idle process does not need.
  constexpr std::size_t kKeptMessages = 4096;
  const bool is_oversized = taken_.capacity() > std::max(kKeptMessages, 16 * taken_.size());
  taken_.clear();  // frees the entries
  if (is_oversized) taken_.shrink_to_fit();
}

void RunningEndpoint::apply(const Change& change) {
  switch (change.kind) {
    case Change::Kind::start:
      return switchboard_.start_group(change.gate);
    case Change::Kind::peers:
      return switchboard_.set_peers(change.gate->group(), change.peers);
    case Change::Kind::stop:
      return switchboard_.stop_group(change.gate->group());
  }
}

}  // namespace libraft::transport
