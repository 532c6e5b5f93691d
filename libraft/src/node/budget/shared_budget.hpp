// SharedBudget: the part of a HostBudget that the nodes of a host draw on while they run.
#pragma once

#include "base/runtime.hpp"
#include "node/budget/permit.hpp"
#include "node/space/shared_space.hpp"

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <utility>

namespace libraft::node {

/// Thread-safe. RequestShare and SessionShare have the rules for the bytes. Work that holds a permit waits for no other
/// one, so the permits cause no deadlock.
struct SharedBudget {
  /// See HostBudget.
  struct Limits {
    std::size_t groups_max = 1;
    std::size_t request_bytes = 0;
    std::size_t transfers_max = 0;
    std::size_t elections_max = 0;
    std::size_t restores_max = 0;
    std::size_t session_bytes = 0;  ///< the size of the pool, and of all own shares together; zero bounds no sessions
  };

  explicit SharedBudget(const Limits& limits)
      : pool_bytes(static_cast<std::int64_t>(std::min<std::uint64_t>(limits.request_bytes / 2, kPoolBytesMax))),
        own_bytes(static_cast<std::int64_t>(static_cast<std::uint64_t>(pool_bytes) / limits.groups_max)),
        session_pool_bytes(limits.session_bytes),
        own_session_bytes(limits.session_bytes / limits.groups_max),
        transfers(limits.transfers_max),
        elections(limits.elections_max),
        restores(limits.restores_max) {}

  /// Keeps sums from overflowing.
  static constexpr std::uint64_t kPoolBytesMax = std::uint64_t{1} << 60;

  const std::int64_t pool_bytes;         ///< for the requests of all groups
  const std::int64_t own_bytes;          ///< for the requests of each group, besides the pool
  const std::size_t session_pool_bytes;  ///< for the sessions and replies of all groups, beyond their own shares
  const std::size_t own_session_bytes;   ///< for the sessions of each group
  PermitPool transfers;
  PermitPool elections;
  PermitPool restores;
  /// Of the pool. It is signed, because one thread may return bytes that another has not added yet.
  std::atomic<std::int64_t> borrowed_bytes = 0;
  std::atomic<std::size_t> borrowed_session_bytes = 0;
};

/// Makes the permits of one node, and wakes the node when one changes. It outlives the permits, and the cores of its
/// node, so a late wake-up does no harm.
class BudgetLink final : private Job {
 public:
  /// `on_changed` runs on the protocol lane. `space` may be null.
  BudgetLink(SharedBudget& budget, Runtime& runtime, std::function<void()> on_changed, SharedSpace* space = nullptr)
      : budget_(budget), space_(space), runtime_(runtime), on_changed_(std::move(on_changed)) {}

  [[nodiscard]] TimePoint now() const { return runtime_.now(); }
  /// `link` is null outside a host.
  friend Permit permit_for(BudgetLink* link, PermitPool SharedBudget::*pool) {
    return link == nullptr ? Permit(nullptr) : Permit(&(link->budget_.*pool), &link->post_);
  }
  /// Returns null if the node has a reserve of disk space of its own.
  friend std::unique_ptr<SharedSpace::Share> share_of_space(BudgetLink* link, GroupId group) {
    if (link == nullptr || link->space_ == nullptr) return nullptr;
    return std::make_unique<SharedSpace::Share>(*link->space_, group, link->post_);
  }

 private:
  void run() noexcept override {
    is_posted_ = false;
    on_changed_();
  }

  SharedBudget& budget_;
  SharedSpace* const space_;
  Runtime& runtime_;
  const std::function<void()> on_changed_;
  std::atomic<bool> is_posted_ = false;
  const std::function<void()> post_ = [this] {
    if (!is_posted_.exchange(true)) runtime_.post(*this);
  };
};

}  // namespace libraft::node
