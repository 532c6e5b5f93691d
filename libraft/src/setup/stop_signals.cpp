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

struct StopSignals::State {
  void watch(Duration stop_max, const std::function<void()>& on_overdue) {
    platform::wait_for_stop_signal();
    std::unique_lock lock(mutex);
    has_come = true;
    if (!is_ending) signal_state() = setup::SignalState::taken;
    changed.notify_all();
    if (!on_overdue || changed.timed_wait(lock, stop_max, [this] { return is_ending; })) return;
    lock.unlock();
    on_overdue();
  }

  std::mutex mutex;
  platform::Condition changed;
  bool has_come = false;   // guarded by mutex
  bool is_ending = false;  // guarded by mutex
  std::thread thread;
  platform::ForkGuard fork;
};

void StopSignals::hold() {
  platform::hold_stop_signals();
}

void StopSignals::release() {
  for (const int number : {SIGINT, SIGTERM}) std::signal(number, [](int received) { std::_Exit(128 + received); });
  platform::release_stop_signals();
}

StopSignals::StopSignals(Duration stop_max, std::function<void()> on_overdue) : state_(std::make_unique<State>()) {
  hold();
  signal_state() = setup::SignalState::awaited;
  state_->thread = std::thread(&State::watch, state_.get(), stop_max, std::move(on_overdue));
}

StopSignals::~StopSignals() {
  if (state_->fork.is_inherited()) {
    static_cast<void>(state_.release());
    return;
  }
  {
    const std::lock_guard lock(state_->mutex);
    state_->is_ending = true;
    signal_state() = setup::SignalState::unwatched;
    if (!state_->has_come) platform::end_wait_for_stop_signal(state_->thread);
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
  return state_->changed.timed_wait(lock, timeout, [this] { return state_->has_come; });
}

}  // namespace libraft
