// TransferPlaces: limits the snapshots that the nodes of a process send at the same time.
#pragma once

#include <libraft/types.hpp>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <mutex>
#include <utility>

namespace libraft::base {

/// Invariant: at most `places` tickets are granted, and none waits while a place is free. Thread-safe.
///
/// A free place goes to the receiver that has the fewest, so that a slow one does not hold up the others. The tickets
/// of a receiver keep their order.
class TransferPlaces {
 public:
  /// Waits for a place, and then keeps it until it is destroyed.
  class Ticket {
   public:
    /// `on_granted` runs at most once, on any thread and under a lock, so it must only post work.
    Ticket(TransferPlaces& places, NodeId receiver, std::function<void()> on_granted)
        : places_(places), receiver_(receiver), on_granted_(std::move(on_granted)) {
      places_.enter(*this);
    }
    ~Ticket() { places_.leave(*this); }
    Ticket(const Ticket&) = delete;
    Ticket& operator=(const Ticket&) = delete;

    [[nodiscard]] bool is_granted() const { return is_granted_; }

   private:
    friend TransferPlaces;

    TransferPlaces& places_;
    const NodeId receiver_;
    const std::function<void()> on_granted_;
    // Changed under the lock of the places:
    std::atomic<bool> is_granted_ = false;
    std::uint64_t number_ = 0;
    std::list<Ticket*>::iterator in_queue_;
  };

  explicit TransferPlaces(std::size_t places) : free_(places) {}

  /// Returns true if a ticket waits.
  [[nodiscard]] bool is_contended() const { return waiting_ != 0; }

 private:
  struct Receiver {
    std::size_t granted = 0;
    std::list<Ticket*> queue;

    [[nodiscard]] std::pair<std::size_t, std::uint64_t> rank() const { return {granted, queue.front()->number_}; }
  };

  void enter(Ticket& ticket) {
    const std::lock_guard lock(mutex_);
    std::list<Ticket*>& queue = receivers_[ticket.receiver_].queue;
    ticket.number_ = ++tickets_;
    ticket.in_queue_ = queue.insert(queue.end(), &ticket);
    ++waiting_;
    grant_next();
  }

  void leave(Ticket& ticket) {
    const std::lock_guard lock(mutex_);
    Receiver& receiver = receivers_.at(ticket.receiver_);
    if (ticket.is_granted_) {
      --receiver.granted;
      ++free_;
    } else {
      receiver.queue.erase(ticket.in_queue_);
      --waiting_;
    }
    if (receiver.granted == 0 && receiver.queue.empty()) receivers_.erase(ticket.receiver_);
    grant_next();
  }

  void grant_next() {
    if (free_ == 0) return;
    Receiver* next = nullptr;
    for (auto& [id, receiver] : receivers_) {
      if (!receiver.queue.empty() && (next == nullptr || receiver.rank() < next->rank())) next = &receiver;
    }
    if (next == nullptr) return;
    Ticket& ticket = *next->queue.front();
    next->queue.pop_front();
    --waiting_;
    --free_;
    ++next->granted;
    ticket.is_granted_ = true;
    ticket.on_granted_();
  }

  std::mutex mutex_;
  // Changed under mutex_:
  std::size_t free_;
  std::atomic<std::size_t> waiting_ = 0;
  std::uint64_t tickets_ = 0;
  std::map<NodeId, Receiver> receivers_;
};

}  // namespace libraft::base
