// An alarm that watches neither sockets nor the time, and so always rings at once.
#include "platform/alarm.hpp"

#include <condition_variable>
#include <mutex>

namespace libraft::platform {

struct Alarm::State {
  std::mutex mutex;
  std::condition_variable rung;
  bool has_rung = false;  // guarded by mutex
};

Alarm::Alarm() : state_(std::make_unique<State>()) {}
Alarm::~Alarm() = default;

void Alarm::wait() {
  std::unique_lock lock(state_->mutex);
  state_->rung.wait(lock, [this] { return state_->has_rung; });
  state_->has_rung = false;
}

void Alarm::ring() {
  const std::lock_guard lock(state_->mutex);
  state_->has_rung = true;
  state_->rung.notify_one();
}

void Alarm::ring_within(std::chrono::nanoseconds) {
  ring();
}

void Alarm::ring_on_input() {
  ring();
}

void Alarm::ignore_input() {}

void Alarm::watch(SocketHandle) {}

}  // namespace libraft::platform
