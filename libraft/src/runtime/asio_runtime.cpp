#include "runtime/asio_runtime.hpp"

#include "node/node.hpp"

#include <asio/post.hpp>

#include <algorithm>
#include <future>
#include <tuple>

namespace libraft::runtime {
namespace {

/// Closes the timer on the lane that uses it.
struct CloseTimer final : Job {
  explicit CloseTimer(LaneTimer& t) : timer(t) {}
  void run() noexcept override { timer.close(); }
  LaneTimer& timer;
};

bool are_all_given(const Executors& executors) {
  return executors.protocol && executors.storage && executors.reads && executors.apply && executors.background;
}

}  // namespace

AsioRuntime::AsioRuntime(const Executors& executors, const std::shared_ptr<Logger>& logger)
    : pool_(are_all_given(executors) ? nullptr : threads::ThreadPool::shared()),
      is_protocol_given_(executors.protocol),
      is_background_given_(executors.background),
      is_any_given_(executors.protocol || executors.storage || executors.reads || executors.apply ||
                    executors.background),
      protocol_(std::make_shared<AsioLane>(executors.protocol, pool_.get(), nullptr)),
      lanes_{std::make_shared<AsioLane>(executors.storage, pool_.get(), protocol_),
             std::make_shared<AsioLane>(executors.reads, pool_.get(), protocol_),
             std::make_shared<AsioLane>(executors.apply, pool_.get(), protocol_),
             std::make_shared<AsioLane>(executors.background, pool_.get(), protocol_)},
      timer_(std::make_shared<LaneTimer>(protocol_->executor())) {
  if (pool_) pool_->report_to(logger);
}

AsioRuntime::~AsioRuntime() {
  shut_down();
}

const asio::any_io_executor& AsioRuntime::executor_for_user() {
  if (!is_protocol_given_) std::call_once(executor_shared_, [this] { work_of_user_.emplace(*pool_); });
  return executor();
}

void AsioRuntime::post(Job& job) {
  protocol_->push({Work::Part::run, &job, nullptr});
}

void AsioRuntime::submit(Lane lane, Job& job) {
  lanes_[static_cast<std::size_t>(lane)]->push({Work::Part::run, &job, nullptr});
}

void AsioRuntime::arm(TimePoint deadline, Job& job) {
  timer_->arm(deadline, job);
}

void AsioRuntime::push(detail::ReadyHandler& handler) {
  protocol_->push({Work::Part::handler, nullptr, &handler});
}

void AsioRuntime::watch(const node::Node& node, const std::shared_ptr<Logger>& logger) {
  const auto is_in_use = [&node] { return node.state() != NodeState::created && node.state() != NodeState::stopped; };
  watchdog_.emplace(threads::Watchdog::Subject{executor(), is_protocol_given_ ? nullptr : pool_, logger,
                                               "the protocol thread of this node", is_in_use});
}

bool AsioRuntime::is_needed_here() const {
  return threads::ThreadPool::must_not_block() || protocol_->is_here() ||
         std::any_of(lanes_.begin(), lanes_.end(), [](const auto& lane) { return lane->is_here(); });
}

bool AsioRuntime::come_to_rest(Duration limit) {
  if (!is_any_given_) return true;
  if (is_protocol_given_ && !std::exchange(is_timer_closed_, true)) {
    timer_->mute();
    asio::post(executor(), [timer = timer_] { timer->close(); });
  }
  const threads::ThreadPool::Blocking blocking;
  const auto rests = [limit](const auto& lane) { return lane->wait_idle_for(limit); };
  return std::all_of(lanes_.begin(), lanes_.end(), rests) && rests(protocol_);
}

void AsioRuntime::shut_down() {
  if (is_shut_down_) return;
  is_shut_down_ = true;
  const threads::ThreadPool::Blocking blocking;
  CloseTimer close(*timer_);
  if (!is_timer_closed_) post(close);
  wait_for_lanes();
  protocol_->wait_idle();  // last, because the other lanes return their jobs to it
  if (!pool_ || is_timer_closed_) return;
  // Users can post functions to the executor of the node. Those that wait are not lost.
  std::promise<void> last;
  pool_->schedule(protocol_->executor(), [&last] { last.set_value(); });
  last.get_future().wait();
}

void AsioRuntime::abandon() {
  is_shut_down_ = true;
  const threads::ThreadPool::Blocking blocking;
  CloseTimer close(*timer_);
  protocol_->push_last({Work::Part::run, &close, nullptr});
  protocol_->wait_idle();
  // The user may now destroy the contexts of the executors. Strands and timers must not be destroyed after those.
  if (is_any_given_) static_cast<void>(new std::tuple(pool_, protocol_, lanes_, timer_));
}

void AsioRuntime::wait_for_lanes() {
  for (const auto& lane : lanes_) lane->wait_idle();
}

}  // namespace libraft::runtime
