// Follow-ups: lets a busy thread go on with the node whose data are in its cache.
//
// With thousands of nodes, a function waits in the queue of the pool until all data of its node have left the cache. A
// command passes from the protocol lane to the apply lane and back, and each of these hops would load them again.
#pragma once

#include <libraft/export.hpp>

#include <asio/defer.hpp>
#include <asio/dispatch.hpp>
#include <asio/execution.hpp>
#include <asio/post.hpp>
#include <asio/query.hpp>
#include <asio/require.hpp>

#include <memory>
#include <type_traits>
#include <utility>

namespace libraft::threads {

/// The function that a thread of the pool runs right after the current one, ahead of the queue.
struct LIBRAFT_EXPORT FollowUp {
  virtual ~FollowUp() = default;
  virtual void run() = 0;

  /// Lets the current function of the pool begin a short chain of follow-ups. Then the queue has its turn again.
  static void allow();
  /// Returns true if the calling thread may set() one now.
  [[nodiscard]] static bool is_possible();
  static void set(std::unique_ptr<FollowUp> function);
};

/// An executor of the pool that makes a function the follow-up if that is possible.
template <class Inner>
class FollowUpExecutor {
 public:
  explicit FollowUpExecutor(Inner inner) : inner_(std::move(inner)) {}

  template <class Property>
  [[nodiscard]] auto query(const Property& property) const noexcept
      -> decltype(asio::query(std::declval<const Inner&>(), property)) {
    return asio::query(inner_, property);
  }
  template <class Property>
  [[nodiscard]] auto require(const Property& property) const
      -> FollowUpExecutor<std::decay_t<decltype(asio::require(std::declval<const Inner&>(), property))>> {
    return decltype(require(property))(asio::require(inner_, property));
  }

  template <class Function>
  void execute(Function function) const {
    if (!FollowUp::is_possible()) return pass_on(std::move(function));
    struct Holder final : FollowUp {
      explicit Holder(Function given) : held(std::move(given)) {}
      void run() override { held(); }
      Function held;
    };
    FollowUp::set(std::make_unique<Holder>(std::move(function)));
  }

  bool operator==(const FollowUpExecutor& other) const noexcept { return inner_ == other.inner_; }
  bool operator!=(const FollowUpExecutor& other) const noexcept { return inner_ != other.inner_; }

 private:
  /// No way to call `execute` of an executor works with all versions of Asio.
  template <class Function>
  void pass_on(Function function) const {
    if (asio::query(inner_, asio::execution::blocking) != asio::execution::blocking_t::never) {
      asio::dispatch(inner_, std::move(function));
    } else if (asio::query(inner_, asio::execution::relationship) == asio::execution::relationship_t::continuation) {
      asio::defer(inner_, std::move(function));
    } else {
      asio::post(inner_, std::move(function));
    }
  }

  Inner inner_;
};

}  // namespace libraft::threads
