#include "runtime/asio_lane.hpp"

#include <asio/post.hpp>
#include <asio/strand.hpp>

#include <chrono>
#include <optional>
#include <typeinfo>
#include <utility>

namespace libraft::runtime {
namespace {

using threads::Relief;
using threads::ThreadPool;

/// The lane whose job the calling thread runs. The protocol lane does not set it.
thread_local const AsioLane* lane_of_job = nullptr;

/// True if `executor` is a strand of the user's executor, and the calling thread runs it. Asio does not check the type.
bool is_within(const asio::any_io_executor& executor) {
  using Strand = asio::strand<asio::any_io_executor>;
#if defined(ASIO_NO_TYPEID)
  static const void* const type = asio::any_io_executor(Strand(executor)).target_type();
#else
  const std::type_info& type = typeid(Strand);
#endif
  return executor.target_type() == type && executor.target<Strand>()->running_in_this_thread();
}

void call(const Work& work) {
  switch (work.part) {
    case Work::Part::run:
      return work.job->run();
    case Work::Part::done:
      return work.job->done();
    case Work::Part::handler:
      return work.handler->invoke();
  }
}

}  // namespace

AsioLane::AsioLane(const asio::any_io_executor& given, ThreadPool* pool, std::shared_ptr<AsioLane> protocol)
    : pool_(given ? nullptr : pool),
      strand_(given || protocol ? std::nullopt : std::optional(asio::make_strand(pool->executor()))),
      executor_(given     ? asio::any_io_executor(asio::make_strand(given))
                : strand_ ? *strand_
                          : asio::any_io_executor()),
      protocol_(std::move(protocol)) {}

void AsioLane::wait_idle() {
  waiting_.wait_idle([this](auto& lock, const auto& is_idle) { became_idle_.wait(lock, is_idle); });
}

bool AsioLane::wait_idle_for(Duration limit) {
  return waiting_.wait_idle(
      [&](auto& lock, const auto& is_idle) { return became_idle_.timed_wait(lock, limit, is_idle); });
}

bool AsioLane::is_here() const {
  if (lane_of_job == this) return true;
  return pool_ != nullptr ? strand_ && strand_->running_in_this_thread() : is_within(executor_);
}

void AsioLane::schedule() {
  if (pool_ != nullptr) relief_.on_scheduled(pool_->activity());
  enqueue();
}

// The function keeps the lane alive, because the user's executor may destroy it after the node.
void AsioLane::enqueue() {
  auto next = [self = shared_from_this()] { self->protocol_ ? self->run_job() : self->run_batch(); };
  if (strand_) return pool_->schedule(*strand_, std::move(next));
  if (pool_ != nullptr) return pool_->schedule(pool_->executor(), std::move(next));
  asio::post(executor_, std::move(next));
}

// The protocol lane. Each call runs one batch, so that others can use the executor in between.
void AsioLane::run_batch() {
  begin_batch();
  try {
    while (batch_next_ < batch_.size()) call(batch_[batch_next_++]);
  } catch (...) {  // A handler of the user threw. Its executor gets the exception, and the next call continues.
    end_batch();
    throw;
  }
  end_batch();
}

// The other lanes. Each call runs one job, because the next job may block and must not delay the result of this one.
void AsioLane::run_job() {
  const std::optional<Relief> relief = pool_ != nullptr ? relief_.choose(pool_->activity()) : Relief::at_once;
  if (!relief) return pool_->schedule(pool_->executor(), [self = shared_from_this()] { self->run_job(); });
  begin_batch();
  const Work work = batch_[batch_next_++];
  {
    const ThreadPool::Blocking blocking(*relief);
    const auto begin = std::chrono::steady_clock::now();
    const AsioLane* const outer = std::exchange(lane_of_job, this);
    call(work);
    lane_of_job = outer;
    relief_.on_finished(std::chrono::steady_clock::now() - begin);
  }
  protocol_->push({Work::Part::done, work.job, nullptr});
  end_batch();
}

/// Takes the work that waits, unless a part of the last batch is left.
void AsioLane::begin_batch() {
  if (batch_next_ < batch_.size()) return;
  batch_.clear();
  batch_next_ = 0;
  waiting_.take_within_turn(batch_);
}

void AsioLane::end_batch() {
  batch_next_ == batch_.size() && waiting_.end_turn() ? became_idle_.notify_all() : schedule();
}

}  // namespace libraft::runtime
