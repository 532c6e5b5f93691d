#include "transport/tcp/shared/shard.hpp"

#include <algorithm>
#include <iterator>
#include <limits>
#include <utility>

namespace libraft::transport {
namespace {

/// The worker never blocks, so this many messages only wait if the logger of the user does, or if a group floods it.
constexpr std::size_t kWaitingMax = 65536;

/// The outlets bound what waits for a connection.
TcpOptions without_queue_limit(TcpOptions options) {
  options.queue_bytes_max = std::numeric_limits<std::size_t>::max();
  return options;
}

}  // namespace

Shard::Shard(std::shared_ptr<threads::Worker> worker, const Identity& self, const TcpOptions& options,
             std::function<void(LogLevel, std::string_view)> log, Switchboard::Siblings siblings)
    : worker_(std::move(worker)),
      groups_(std::move(log)),
      engine_(worker_->pool(), worker_->executor(), self, without_queue_limit(options), groups_),
      switchboard_(engine_.shared(), groups_, options.queue_bytes_max, std::move(siblings)) {}

Shard::~Shard() {
  const threads::ThreadPool::Blocking blocking;
  static_cast<void>(worker_->wait_for_calls(*this));
}

void Shard::stop() {
  engine_.stop([this] {
    take();  // a group may send its last messages just before it stops
    is_stopped_ = true;
    switchboard_.close();
  });
}

void Shard::add(Change change, Ticket* ticket) {
  const std::lock_guard lock(mutex_);
  if (ticket != nullptr) renew(*ticket);
  changes_.push_back({std::move(change), waiting_.size()});
  wake();
}

void Shard::set_peers(Ticket& ticket, std::span<const Peer> peers) {
  Change change = [group = ticket.gate->group(), named = std::vector(peers.begin(), peers.end())](Switchboard& own) {
    own.set_peers(group, named);
  };
  const std::lock_guard lock(mutex_);
  renew(ticket);
  if (!ticket.peers_at) {
    changes_.push_back({{}, waiting_.size()});
    ticket.peers_at = changes_.size() - 1;
  }
  changes_[*ticket.peers_at].change = std::move(change);
  wake();
}

void Shard::send(Ticket& ticket, std::span<Message> messages) {
  const Identity& self = engine_.shared().self;
  const auto is_foreign = [&](const Message& message) {
    const Routing& route = message.route;
    return route.cluster != self.cluster || route.group != ticket.gate->group() || route.from != self.node;
  };
  const auto own_end = std::remove_if(messages.begin(), messages.end(), is_foreign);
  messages = {messages.begin(), own_end};
  // A sink may send while the switchboard calls it.
  if (!worker_->is_in_turn() || is_taking_ || ticket.batch == batch_) return queue(ticket, messages);
  if (ticket.group == nullptr) ticket.group = groups_.find(ticket.gate->group());
  is_taking_ = true;
  if (ticket.group != nullptr) engine_.shared().guard([&] { switchboard_.send_of_group(*ticket.group, messages); });
  is_taking_ = false;
  if (std::exchange(is_flush_posted_, true)) return;
  const std::lock_guard lock(mutex_);
  wake();
}

void Shard::queue(Ticket& ticket, std::span<Message> messages) {
  constexpr std::size_t kAssuredMessages = 16;  // of each group, beyond kWaitingMax
  std::vector<NodeId> losers;
  {
    const std::lock_guard lock(mutex_);
    renew(ticket);
    for (Message& message : messages) {
      if (waiting_.size() < kWaitingMax || ticket.messages < kAssuredMessages) {
        waiting_.push_back(std::move(message));
        ++ticket.messages;
      } else if (losers.empty() || losers.back() != message.route.to) {
        losers.push_back(message.route.to);
      }
    }
    wake();
  }
  for (const NodeId peer : losers) ticket.gate->report(peer, PeerEvent::dropped);
}

/// They are replies, whose requests are repeated if they get lost.
void Shard::forward(std::span<Message> messages) {
  const std::lock_guard lock(mutex_);
  if (waiting_.size() >= kWaitingMax) return;
  std::move(messages.begin(), messages.end(), std::back_inserter(waiting_));
  wake();
}

/// Forgets what the group had in a batch that the worker has taken. Call it with the lock.
void Shard::renew(Ticket& ticket) const {
  if (std::exchange(ticket.batch, batch_) == batch_) return;
  ticket.messages = 0;
  ticket.peers_at.reset();
}

/// Call it with the lock.
void Shard::wake() {
  if (std::exchange(is_awake_, true)) return;
  worker_->post({this, [](Actor& self, void*) { static_cast<Shard&>(self).take(); }});
}

void Shard::take() {
  std::vector<Waiting> changes;
  {
    const std::lock_guard lock(mutex_);
    is_awake_ = false;
    ++batch_;
    changes.swap(changes_);
    taken_.swap(waiting_);
  }
  is_flush_posted_ = false;
  if (is_stopped_) return taken_.clear();
  is_taking_ = true;
  // Each step has a guard of its own, so that an exception does not cost the other groups their changes.
  const Shared& shared = engine_.shared();
  std::size_t sent = 0;
  const auto send_up_to = [&](std::size_t end) {
    shared.guard([&] { switchboard_.send(std::span(taken_).subspan(sent, end - sent)); });
    sent = end;
  };
  for (const Waiting& waiting : changes) {
    send_up_to(waiting.after_messages);
    shared.guard([&] { waiting.change(switchboard_); });
  }
  send_up_to(taken_.size());
  shared.guard([&] { switchboard_.finish_batch(); });
  is_taking_ = false;
  // Thousands of groups that start together leave many megabytes here, which an idle process does not need.
  constexpr std::size_t kKeptMessages = 4096;
  const bool is_oversized = taken_.capacity() > std::max(kKeptMessages, 16 * taken_.size());
  taken_.clear();  // frees the entries
  if (is_oversized) taken_.shrink_to_fit();
}

}  // namespace libraft::transport
