#include "platform/alarm.hpp"

#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include <cerrno>
#include <cstdint>
#include <system_error>

namespace libraft::platform {

namespace {

int or_throw(int result) {
  if (result == -1) throw std::system_error(errno, std::system_category(), "cannot set up the threads of libraft");
  return result;
}

struct OwnedDescriptor {
  explicit OwnedDescriptor(int created) : number(or_throw(created)) {}
  ~OwnedDescriptor() { ::close(number); }
  OwnedDescriptor(const OwnedDescriptor&) = delete;
  OwnedDescriptor& operator=(const OwnedDescriptor&) = delete;

  const int number;
};

int control(const OwnedDescriptor& epoll, int operation, int descriptor, std::uint32_t events) {
  epoll_event event{events, {}};
  return ::epoll_ctl(epoll.number, operation, descriptor, &event);
}

}  // namespace

struct Alarm::State {
  State() {
    // The bell and the timer are edge-triggered, so nobody has to read them.
    or_throw(control(all, EPOLL_CTL_ADD, bell.number, EPOLLIN | EPOLLET));
    or_throw(control(all, EPOLL_CTL_ADD, timer.number, EPOLLIN | EPOLLET));
    or_throw(control(all, EPOLL_CTL_ADD, sockets.number, 0));
  }

  OwnedDescriptor bell{::eventfd(0, EFD_CLOEXEC)};
  OwnedDescriptor timer{::timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC)};
  OwnedDescriptor sockets{::epoll_create1(EPOLL_CLOEXEC)};  // a set of their own, so one call switches all on or off
  OwnedDescriptor all{::epoll_create1(EPOLL_CLOEXEC)};
  std::chrono::steady_clock::time_point rings_at;
};

void Alarm::wait() {
  epoll_event event{};
  ::epoll_wait(state_->all.number, &event, 1, -1);  // a signal counts as an early ring
}

void Alarm::ring() {
  ::eventfd_write(state_->bell.number, 1);
}

void Alarm::ring_within(std::chrono::nanoseconds delay) {
  const auto now = std::chrono::steady_clock::now();
  if (state_->rings_at > now + delay / 2) return;  // setting a timer is slow on a virtual machine
  state_->rings_at = now + delay;
  const auto seconds = std::chrono::floor<std::chrono::seconds>(delay);
  itimerspec when{};
  when.it_value.tv_sec = static_cast<time_t>(seconds.count());
  when.it_value.tv_nsec = static_cast<long>((delay - seconds).count());
  ::timerfd_settime(state_->timer.number, 0, &when, nullptr);
}

void Alarm::ring_on_input() {
  control(state_->all, EPOLL_CTL_MOD, state_->sockets.number, EPOLLIN | EPOLLONESHOT);
}

void Alarm::ignore_input() {
  control(state_->all, EPOLL_CTL_MOD, state_->sockets.number, 0);
}

void Alarm::watch(SocketHandle socket) {
  control(state_->sockets, EPOLL_CTL_ADD, socket, EPOLLIN);
}

Alarm::Alarm() : state_(std::make_unique<State>()) {}
Alarm::~Alarm() = default;

}  // namespace libraft::platform
