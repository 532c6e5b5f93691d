#include "setup/stop_signals.hpp"

#include "platform/condition.hpp"
#include "platform/fork.hpp"
#include "platform/signals.hpp"

#include <libraft/start_node.hpp>

#include <atomic>
#include <chrono>
#include <csignal>
#include <cstdlib>
#include <mutex>
#include <thread>

namespace libraft {
namespace {

std::atomic<setup::SignalState>& signal_state() {
  static std::atomic state{setup::SignalState::unwatched};
  return state;
}

}  // namespace

setup::SignalState setup::stop_signal_state() {
  return signal_state();
}

namespace {

/// Has the thread that takes the first signal.
class SignalWatch {
 public:
  SignalWatch(Duration stop_max, std::function<void()> on_overdue) {
    StopSignals::hold();
    signal_state() = setup::SignalState::awaited;
    thread_ = std::thread(&SignalWatch::watch, this, stop_max, std::move(on_overdue));
  }
  ~SignalWatch() {
    {
      const std::lock_guard lock(mutex_);
      is_ending_ = true;
      signal_state() = setup::SignalState::unwatched;
      if (!has_come_) platform::end_wait_for_stop_signal(thread_);
    }
    changed_.notify_all();
    thread_.join();
  }
  SignalWatch(const SignalWatch&) = delete;
  SignalWatch& operator=(const SignalWatch&) = delete;

  void wait() {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [this] { return has_come_; });
  }
  [[nodiscard]] bool comes_within(Duration timeout) {
    std::unique_lock lock(mutex_);
    return changed_.timed_wait(lock, timeout, [this] { return has_come_; });
  }

 private:
  void watch(Duration stop_max, const std::function<void()>& on_overdue) {
    platform::wait_for_stop_signal();
    std::unique_lock lock(mutex_);
    has_come_ = true;
    if (!is_ending_) signal_state() = setup::SignalState::taken;
    changed_.notify_all();
    if (!on_overdue || changed_.timed_wait(lock, stop_max, [this] { return is_ending_; })) return;
    lock.unlock();
    on_overdue();
  }

  std::mutex mutex_;
  platform::Condition changed_;
  bool has_come_ = false;   // guarded by mutex_
  bool is_ending_ = false;  // guarded by mutex_
  std::thread thread_;
};

}  // namespace

struct StopSignals::State {
  explicit State(std::function<std::shared_ptr<SignalWatch>()> make) : watch(std::move(make)) {}
  platform::PerProcess<SignalWatch> watch;
};

void StopSignals::hold() {
  platform::hold_stop_signals();
}

void StopSignals::release() {
  for (const int number : {SIGINT, SIGTERM}) std::signal(number, [](int received) { std::_Exit(128 + received); });
  platform::release_stop_signals();
}

StopSignals::StopSignals(Duration stop_max, std::function<void()> on_overdue)
    : state_(std::make_unique<State>(
          [stop_max, overdue = std::move(on_overdue)] { return std::make_shared<SignalWatch>(stop_max, overdue); })) {}

StopSignals::~StopSignals() = default;

void StopSignals::wait() const {
  state_->watch.get().wait();
}

bool StopSignals::wait_for(Duration timeout) const {
  return state_->watch.get().comes_within(timeout);
}

}  // namespace libraft
