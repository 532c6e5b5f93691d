#include "host/start_window.hpp"

#include <fmt/format.h>

namespace libraft::hosting {

struct StartWindow::Batch {
  std::uint64_t timeouts_before = 0;
  std::size_t starting = 0;
  Expected<> outcome;
};

std::shared_ptr<StartWindow::Batch> StartWindow::begin_batch() {
  auto batch = std::make_shared<Batch>();
  const std::lock_guard lock(mutex_);
  batch->timeouts_before = timeouts_;
  return batch;
}

task::Task<bool> StartWindow::start(node::Node& node, Duration leader_patience, std::shared_ptr<Batch> batch) {
  bool has_room = false;
  co_await changed_.until([&] {
    const std::lock_guard lock(mutex_);
    const bool may_elect = without_leader_ < elections_max_ || timeouts_ != batch->timeouts_before;
    if (is_closed_ || starting_ >= starts_max_ || !may_elect) return is_closed_;
    ++starting_;
    ++without_leader_;
    ++batch->starting;
    return has_room = true;
  });
  if (!has_room) co_return false;
  // The node still exists in this completion, because that of its stop runs later.
  const auto on_end = [self = shared_from_this(), &node, leader_patience, batch](std::error_code error) {
    const auto on_leader = [self](std::error_code none, NodeId) { self->on_election_ended(none); };
    node.wait_leader(leader_patience, detail::make_completion<std::error_code, NodeId>(on_leader));
    self->on_started(node, error, *batch);
  };
  node.start(detail::make_completion<std::error_code>(on_end));
  co_return true;
}

task::Task<Expected<>> StartWindow::finish(const Batch& batch, Duration timeout, const Process& clock) {
  const TimePoint deadline = node::deadline_after(clock.now(), timeout);
  while (true) {
    const task::Future<task::Done> changed = changed_.next();
    {
      const std::lock_guard lock(mutex_);
      if (is_closed_ || batch.starting == 0 || clock.now() >= deadline) break;
    }
    co_await changed.within(time_left(deadline, clock.now()));
  }
  const std::lock_guard lock(mutex_);
  if (!batch.outcome || batch.starting == 0) co_return batch.outcome;
  if (is_closed_) co_return stop_failure();
  co_return failed(errc::timeout, fmt::format("{} of the groups are still starting", batch.starting));
}

bool StartWindow::is_starting(const Batch& batch) {
  const std::lock_guard lock(mutex_);
  return batch.starting != 0;
}

void StartWindow::close() {
  const std::lock_guard lock(mutex_);
  is_closed_ = true;
  changed_.notify();
}

void StartWindow::on_started(const node::Node& node, std::error_code error, Batch& batch) {
  const std::lock_guard lock(mutex_);
  if (error && batch.outcome.has_value()) {
    const Status status = node.status();
    std::string why = status.failure ? status.failure->reason : error.message();
    if (error == errc::no_space && !status.failure) why = "the disk is full. The group starts when there is space";
    batch.outcome = failed(error, fmt::format("group {} did not start: {}", status.identity.group.value, why));
  }
  --starting_;
  --batch.starting;
  if (!error) ++started_;
  changed_.notify();
}

void StartWindow::on_election_ended(std::error_code error) {
  const std::lock_guard lock(mutex_);
  if (error == errc::timeout) ++timeouts_;
  --without_leader_;
  changed_.notify();
}

}  // namespace libraft::hosting
