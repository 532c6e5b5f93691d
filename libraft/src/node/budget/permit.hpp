// Permit: limits how many nodes of a host do one kind of work at the same time.
#pragma once

#include <libraft/export.hpp>
#include <libraft/types.hpp>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <utility>

namespace libraft::node {

/// The permits of one kind. Thread-safe. Invariant: at most `limit` are granted, and none waits while one is free.
///
/// A free permit goes to an urgent request first. Then it goes to the peer that has the fewest, so that a slow one does
/// not hold up the others, and then to the lowest position.
class LIBRAFT_EXPORT PermitPool {
 public:
  struct Request {
    NodeId peer = {};  ///< for which the work is done, if any
    bool is_urgent = false;
    bool is_preemptible = false;  ///< by an urgent request, while this one is not urgent
    std::uint64_t position = 0;   ///< of an earlier request that has ended; zero for the end of the queue
  };
  struct Counts {
    std::size_t granted = 0;
    std::size_t waiting = 0;
    std::uint64_t waits = 0;        ///< requests that were not granted at once, so far
    std::uint64_t preemptions = 0;  ///< so far
  };

  explicit PermitPool(std::size_t limit) : limit_(limit) {}

  [[nodiscard]] std::size_t limit() const { return limit_; }
  [[nodiscard]] Counts counts() const;
  [[nodiscard]] bool is_contended() const { return counts().waiting != 0; }

 private:
  friend class Permit;

  /// A request from its beginning to its end. It changes only under the lock, between remove() and add().
  struct Claim {
    Request request;
    const std::function<void()>* on_changed = nullptr;
    std::atomic<bool> is_granted = false;
    std::atomic<bool> is_preempted = false;
  };
  struct PeerQueue {
    std::size_t granted = 0;
    std::map<std::pair<bool, std::uint64_t>, Claim*> waiting;  ///< the urgent ones first
  };

  void enter(Claim& claim);
  void leave(Claim& claim);
  void set_urgent(Claim& claim, bool is_urgent);
  void settle();
  [[nodiscard]] Claim& first_waiting() const;
  void raise(Claim& claim, std::atomic<bool> Claim::*flag);
  void add(Claim& claim);
  void remove(const Claim& claim);

  const std::size_t limit_;
  mutable std::mutex mutex_;
  // Guarded by mutex_:
  Counts counts_;
  std::size_t urgent_waiting_ = 0;
  std::size_t preempted_ = 0;  // and not released yet
  std::uint64_t last_position_ = 0;
  std::map<NodeId, PeerQueue> peers_;
  std::map<std::uint64_t, Claim*> preemptible_;  // by position
};

/// Is idle, waits or is held. One thread at a time uses it.
class LIBRAFT_EXPORT Permit {
 public:
  /// Without a pool, acquire() always succeeds. `on_changed` runs when the permit is granted after a wait, or
  /// preempted. It runs on any thread and under a lock, so it must only post work. Both outlive the permit.
  explicit Permit(PermitPool* pool, const std::function<void()>* on_changed = nullptr)
      : pool_(pool), on_changed_(on_changed) {}
  ~Permit() { release(); }
  Permit(const Permit&) = delete;
  Permit& operator=(const Permit&) = delete;

  /// Joins the queue if the permit is idle. Returns true if it is held now. Otherwise, call it again after a change.
  bool acquire(const PermitPool::Request& request = {});
  /// Ends the wait or the work.
  void release();
  /// Does nothing while the permit is idle.
  void set_urgent(bool is_urgent);

  [[nodiscard]] bool is_limited() const { return pool_ != nullptr; }
  [[nodiscard]] bool is_held() const { return is_held_; }
  [[nodiscard]] bool is_waiting() const { return claim_ && !is_held_; }
  /// Returns true if the pool has granted the permit, also before acquire() has noticed that.
  [[nodiscard]] bool is_granted() const { return claim_ && claim_->is_granted; }
  /// Returns true if an urgent request waits for this permit. Release it soon.
  [[nodiscard]] bool is_preempted() const { return claim_ && claim_->is_preempted; }
  [[nodiscard]] bool is_contended() const { return pool_ != nullptr && pool_->is_contended(); }
  [[nodiscard]] PermitPool::Request request() const { return claim_ ? claim_->request : PermitPool::Request{}; }

 private:
  PermitPool* const pool_;
  const std::function<void()>* const on_changed_;
  std::unique_ptr<PermitPool::Claim> claim_;  // on the heap, so that an idle node stays small
  bool is_held_ = false;
};

}  // namespace libraft::node
