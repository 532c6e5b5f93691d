// Errands: runs rare pieces of blocking work on a lane, one after the other.
#pragma once

#include "base/memory/boxed.hpp"
#include "base/runtime.hpp"
#include "node/event_sink.hpp"
#include "node/lanes/storage_lane.hpp"

#include <libraft/status.hpp>

#include <cstddef>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <utility>

namespace libraft::node {

/// Protocol lane only. Invariant: the lane has at most one job of this object.
class Errands final : private WriteJob {
 public:
  /// An exception from an errand closes this object and goes to `on_thrown`.
  Errands(Runtime& runtime, Lane lane, std::function<void(Failure)> on_thrown)
      : runtime_(runtime), lane_(lane), on_thrown_(std::move(on_thrown)) {}
  /// An exception fails the node.
  Errands(Runtime& runtime, Lane lane, EventSink& events)
      : Errands(runtime, lane, [&events](Failure thrown) { events.fail(thrown.error, std::move(thrown.reason)); }) {}

  /// Calls `work()` on the lane, and then `then` with its result on the protocol lane.
  template <class Work, class Then>
  void add(Work work, Then then) {
    auto result = std::make_shared<std::optional<decltype(work())>>();
    add_errand({[result, work = std::move(work)] { result->emplace(work()); },
                [result, then = std::move(then)] { then(std::move(**result)); }});
  }

  /// Lets `begin` start a write without blocking, and calls `write` on the storage lane if it returns false. Then calls
  /// `then` with the result on the protocol lane.
  void add_write(StorageLane& lane, std::function<bool(WriteListener&)> begin, std::function<std::error_code()> write,
                 std::function<void(std::error_code)> then);

  /// The errands that have not ended.
  [[nodiscard]] std::size_t size() const { return waiting_.size() + (current_ ? 1 : 0); }
  /// Starts nothing more. The current errand ends without its second part.
  void close();

 private:
  struct Errand {
    std::function<void()> work;
    std::function<void()> then;
    std::function<bool(WriteListener&)> begin = {};
    StorageLane* lane = nullptr;  ///< with `begin`
  };

  void add_errand(Errand errand);
  void start();
  void run() noexcept override;
  [[nodiscard]] bool begin(WriteListener& listener) noexcept override;
  void end(std::error_code error) noexcept override { written_ = error; }
  void done() noexcept override;
  template <class Part>
  void attempt(const Part& part) noexcept;

  Runtime& runtime_;
  const Lane lane_;
  const std::function<void(Failure)> on_thrown_;
  std::list<Errand> waiting_;
  bool is_closed_ = false;

  // Used by the lane while there is a current errand.
  base::Boxed<Errand> current_;
  base::Boxed<Failure> thrown_;
  std::error_code written_;  // the result of a write
};

}  // namespace libraft::node
