#include <libraft/start_node.hpp>

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <csignal>
#include <mutex>
#include <thread>

namespace libraft {
namespace {

/// A condition variable adds the time to its clock, which must not overflow.
Duration within_a_century(Duration time) {
  return std::min<Duration>(time, std::chrono::years(100));
}

sigset_t signals_to_stop() {
  sigset_t signals;
  sigemptyset(&signals);
  sigaddset(&signals, SIGTERM);
  sigaddset(&signals, SIGINT);
  return signals;
}

}  // namespace

struct StopSignals::State {
  void watch(Duration stop_max, const std::function<void()>& on_overdue) {
    const sigset_t signals = signals_to_stop();
    int signal = 0;
    sigwait(&signals, &signal);
    std::unique_lock lock(mutex);
    has_come = true;
    changed.notify_all();
    if (!on_overdue || changed.wait_for(lock, within_a_century(stop_max), [this] { return is_ending; })) return;
    lock.unlock();
    on_overdue();
  }

  std::mutex mutex;
  std::condition_variable changed;
  bool has_come = false;   // guarded by mutex
  bool is_ending = false;  // guarded by mutex
  std::thread thread;
};

void StopSignals::hold() {
  const sigset_t signals = signals_to_stop();
  pthread_sigmask(SIG_BLOCK, &signals, nullptr);
}

StopSignals::StopSignals(Duration stop_max, std::function<void()> on_overdue) : state_(std::make_unique<State>()) {
  hold();
  state_->thread = std::thread(&State::watch, state_.get(), stop_max, std::move(on_overdue));
}

StopSignals::~StopSignals() {
  {
    const std::lock_guard lock(state_->mutex);
    state_->is_ending = true;
    // Only this thread gets the signal, and it has blocked it, so the signal ends nothing but its sigwait().
    if (!state_->has_come) pthread_kill(state_->thread.native_handle(), SIGINT);
  }
  state_->changed.notify_all();
  state_->thread.join();
}

void StopSignals::wait() const {
  std::unique_lock lock(state_->mutex);
  state_->changed.wait(lock, [this] { return state_->has_come; });
}

bool StopSignals::wait_for(Duration timeout) const {
  std::unique_lock lock(state_->mutex);
  return state_->changed.wait_for(lock, within_a_century(timeout), [this] { return state_->has_come; });
}

}  // namespace libraft
