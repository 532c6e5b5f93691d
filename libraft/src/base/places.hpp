// Places: limits how many nodes of a process do one kind of work at the same time.
#pragma once

#include <libraft/types.hpp>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <tuple>
#include <utility>

namespace libraft::base {

/// Invariant: at most `places` tickets are granted, and none waits while a place is free. Thread-safe.
///
/// A free place goes to an urgent ticket first. Then it goes to the peer that has the fewest, so that a slow one does
/// not hold up the others, and then to the lowest number.
class Places {
 public:
  struct Wish {
    NodeId peer = {};  ///< for which the work is done, if any
    bool is_urgent = false;
    bool gives_way = false;    ///< an urgent ticket may displace this one while this one is not urgent
    std::uint64_t number = 0;  ///< of a destroyed ticket whose position this one takes; zero for the end of the queue
  };

  /// Waits for a place, and then keeps it until it is destroyed. One thread at a time uses a ticket.
  class Ticket {
   public:
    /// `on_changed` runs when the ticket is granted after a wait, or displaced. It runs on any thread and under a lock,
    /// so it must only post work.
    Ticket(Places& places, const Wish& wish, std::function<void()> on_changed)
        : places_(places), on_changed_(std::move(on_changed)), wish_(wish) {
      places_.enter(*this);
    }
    ~Ticket() { places_.leave(*this); }
    Ticket(const Ticket&) = delete;
    Ticket& operator=(const Ticket&) = delete;

    [[nodiscard]] bool is_granted() const { return is_granted_; }
    /// Returns true if an urgent ticket waits for this place. The owner must then destroy this ticket soon.
    [[nodiscard]] bool is_displaced() const { return is_displaced_; }
    [[nodiscard]] const Wish& wish() const { return wish_; }
    void set_urgent(bool is_urgent) {
      if (is_urgent != wish_.is_urgent) places_.set_urgent(*this, is_urgent);
    }

   private:
    friend Places;

    Places& places_;
    const std::function<void()> on_changed_;
    // Changed under the lock of the places:
    Wish wish_;
    std::atomic<bool> is_granted_ = false;
    std::atomic<bool> is_displaced_ = false;
  };

  struct Counts {
    std::size_t granted = 0;
    std::size_t waiting = 0;
    std::uint64_t waits = 0;          ///< tickets that were not granted at once, so far
    std::uint64_t displacements = 0;  ///< so far
  };

  explicit Places(std::size_t places) : places_(places) {}

  [[nodiscard]] std::size_t limit() const { return places_; }
  [[nodiscard]] Counts counts() const {
    const std::lock_guard lock(mutex_);
    return counts_;
  }
  /// Returns true if a ticket waits.
  [[nodiscard]] bool is_contended() const { return counts().waiting != 0; }

 private:
  using Position = std::pair<bool, std::uint64_t>;

  struct PeerQueue {
    std::size_t granted = 0;
    std::map<Position, Ticket*> waiting;

    [[nodiscard]] std::tuple<bool, std::size_t, std::uint64_t> rank() const {
      const Position& first = waiting.begin()->first;
      return {first.first, granted, first.second};
    }
  };

  void enter(Ticket& ticket) {
    const std::lock_guard lock(mutex_);
    if (ticket.wish_.number == 0) ticket.wish_.number = ++tickets_;
    ticket.is_granted_ = counts_.granted < places_;
    if (!ticket.is_granted_) ++counts_.waits;
    add(ticket);
    settle();
  }

  void leave(Ticket& ticket) {
    const std::lock_guard lock(mutex_);
    remove(ticket);
    const PeerQueue& peer = peers_.at(ticket.wish_.peer);
    if (peer.granted == 0 && peer.waiting.empty()) peers_.erase(ticket.wish_.peer);
    settle();
  }

  void set_urgent(Ticket& ticket, bool is_urgent) {
    const std::lock_guard lock(mutex_);
    remove(ticket);
    ticket.wish_.is_urgent = is_urgent;
    add(ticket);
    settle();
  }

  /// Grants the free places. Then displaces one holder for each urgent ticket that still waits, the youngest first.
  void settle() {
    while (counts_.granted < places_ && counts_.waiting != 0) raise(first_waiting(), &Ticket::is_granted_);
    while (displaced_ < urgent_waiting_ && !displaceable_.empty()) {
      ++counts_.displacements;
      raise(*displaceable_.rbegin()->second, &Ticket::is_displaced_);
    }
  }

  [[nodiscard]] Ticket& first_waiting() const {
    const PeerQueue* next = nullptr;
    for (const auto& [id, peer] : peers_) {
      if (!peer.waiting.empty() && (next == nullptr || peer.rank() < next->rank())) next = &peer;
    }
    return *next->waiting.begin()->second;
  }

  void raise(Ticket& ticket, std::atomic<bool> Ticket::*flag) {
    remove(ticket);
    ticket.*flag = true;
    add(ticket);
    ticket.on_changed_();
  }

  // A ticket changes only between remove() and add().

  void add(Ticket& ticket) {
    const Wish& wish = ticket.wish_;
    PeerQueue& peer = peers_[wish.peer];
    if (ticket.is_granted_) {
      ++peer.granted;
      ++counts_.granted;
      if (ticket.is_displaced_) ++displaced_;
      if (wish.gives_way && !wish.is_urgent && !ticket.is_displaced_) displaceable_.emplace(wish.number, &ticket);
    } else {
      peer.waiting.emplace(Position{!wish.is_urgent, wish.number}, &ticket);
      ++counts_.waiting;
      if (wish.is_urgent) ++urgent_waiting_;
    }
  }

  void remove(const Ticket& ticket) {
    const Wish& wish = ticket.wish_;
    PeerQueue& peer = peers_.at(wish.peer);
    if (ticket.is_granted_) {
      --peer.granted;
      --counts_.granted;
      if (ticket.is_displaced_) --displaced_;
      displaceable_.erase(wish.number);
    } else {
      peer.waiting.erase({!wish.is_urgent, wish.number});
      --counts_.waiting;
      if (wish.is_urgent) --urgent_waiting_;
    }
  }

  const std::size_t places_;
  mutable std::mutex mutex_;
  // Guarded by mutex_:
  Counts counts_;
  std::size_t urgent_waiting_ = 0;
  std::size_t displaced_ = 0;  // and not destroyed yet
  std::uint64_t tickets_ = 0;
  std::map<NodeId, PeerQueue> peers_;
  std::map<std::uint64_t, Ticket*> displaceable_;  // by number
};

}  // namespace libraft::base
