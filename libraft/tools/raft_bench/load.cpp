#include "load.hpp"

#include <fmt/format.h>
#include <asio/co_spawn.hpp>
#include <asio/detached.hpp>
#include <asio/io_context.hpp>
#include <asio/redirect_error.hpp>
#include <asio/use_awaitable.hpp>
#include <asio/use_future.hpp>

#include <algorithm>
#include <cstdio>
#include <deque>
#include <future>
#include <random>
#include <stdexcept>
#include <string>
#include <utility>

namespace libraft::bench {

namespace {

// Enough for the queues to reach their steady length.
constexpr std::chrono::milliseconds kWarmUp{300};
constexpr double kWarmUpRoundTrips = 5;

std::uint64_t draw() {
  thread_local std::minstd_rand random(std::random_device{}());
  return random();
}

}  // namespace

Load::Load(std::vector<RaftNode*> nodes, const Settings& settings)
    : nodes_(std::move(nodes)),
      settings_(settings),
      command_(std::string(settings.command_bytes, 'x')),
      submits_(settings.call == "submit") {
  if (settings.call == "ordered") ordered_ = nodes_.front()->ordered_client();
}

Load::Load(GroupHost& host, const Settings& settings) : Load(std::vector<RaftNode*>{}, settings) {
  host_ = &host;
}

RaftNode* Load::node_at(std::uint64_t number) const {
  return nodes_.empty() ? nullptr : nodes_[number % nodes_.size()];
}

Latencies Load::measure(const std::function<void()>& mark) {
  start();
  std::this_thread::sleep_for(kWarmUp);
  std::this_thread::sleep_for(std::chrono::duration<double, std::milli>(kWarmUpRoundTrips * settings_.round_trip_ms));
  mark();
  {
    const std::lock_guard lock(mutex_);
    measured_since_ = Clock::now();
  }
  std::this_thread::sleep_for(std::chrono::seconds(settings_.seconds));
  std::chrono::duration<double> measured{};
  {
    const std::lock_guard lock(mutex_);
    measured_until_ = Clock::now();
    measured = measured_until_ - measured_since_;
  }
  mark();
  stop();
  if (refusals_ > 0)
    fmt::print(stderr, "raft_bench: the leader was overloaded, and refused {} times\n", refusals_.load());
  if (readers_overtaken_ > 0)
    fmt::print(stderr, "raft_bench: readers fell behind the start of the log {} times\n", readers_overtaken_.load());
  return result(measured.count());
}

void Load::run_until(const std::function<bool()>& is_done) {
  start();
  const auto has_failed = [this] {
    const std::lock_guard lock(mutex_);
    return static_cast<bool>(error_);
  };
  while (!has_failed() && !is_done()) std::this_thread::sleep_for(std::chrono::milliseconds(5));
  stop();
}

void Load::start() {
  if (settings_.reads_feed) feed_reader_ = std::thread([this] { follow_feed(*nodes_.front()); });
  const std::uint64_t readers = nodes_.empty() ? 0 : settings_.readers;
  in_flight_ = readers + (settings_.rate ? 0 : settings_.window);
  for (std::uint64_t i = 0; i < readers; ++i) {
    RaftNode& node = *nodes_[i % nodes_.size()];
    read_feed(node, next(node.status().applied));
  }
  if (settings_.rate) {
    pacer_ = std::thread([this] { pace(*settings_.rate); });
  } else if (settings_.form == "blocking") {
    while (callers_.size() < settings_.window)
      callers_.emplace_back(&Load::submit_blocking, this, std::ref(*nodes_[0]));
  } else if (settings_.form != "callback") {
    const auto caller = settings_.form == "future" ? &Load::submit_with_futures : &Load::submit_in_coroutines;
    callers_.emplace_back(caller, this, std::ref(*nodes_[0]));
  } else {
    for (std::uint64_t i = 0; i < settings_.window; ++i) begin(node_at(i), Clock::now());
  }
}

void Load::pace(double rate) {
  const Clock::time_point start = Clock::now();
  for (std::uint64_t i = 0; !is_stopping_; ++i) {
    // Hosts that begin their operations at the same moments would share their syncs and packets.
    const double shift = settings_.groups == 0 ? 0 : static_cast<double>(draw() % 1000) / 1000;
    const std::chrono::duration<double> offset((static_cast<double>(i) + shift) / rate);
    const Clock::time_point due = start + std::chrono::duration_cast<Clock::duration>(offset);
    std::this_thread::sleep_for(due - Clock::now());
    {
      const std::lock_guard lock(mutex_);
      ++in_flight_;
    }
    begin(node_at(draw()), due);
  }
}

void Load::follow_feed(RaftNode& node) {
  FeedOptions options;
  options.wait = std::chrono::milliseconds(100);
  for (LogIndex from = next(node.status().applied); !is_stopping_;) {
    const std::error_code refused = node.hold_log(from);
    const Result<CommandBatch> batch = refused ? Result<CommandBatch>(refused) : node.read_commands(from, options);
    if (!batch) {
      const std::lock_guard lock(mutex_);
      if (!error_) error_ = batch.error();
      return;
    }
    from = batch->next;
  }
}

void Load::read_feed(RaftNode& node, LogIndex from) {
  node.async_read_commands(from, {}, [this, &node](std::error_code error, const CommandBatch& batch) {
    const bool is_overtaken = error == errc::compacted;
    if (is_overtaken) ++readers_overtaken_;
    const bool has_failed = error && !is_overtaken;
    if (!has_failed && !is_stopping_) return read_feed(node, is_overtaken ? next(node.status().applied) : batch.next);
    const std::lock_guard lock(mutex_);
    if (has_failed && !error_) error_ = error;
    if (--in_flight_ == 0) idle_.notify_all();
  });
}

void Load::begin(RaftNode* node, Clock::time_point due) {
  // Spreads the reads evenly.
  const bool is_read = begun_++ * settings_.reads_percent % 100 + settings_.reads_percent >= 100;
  if (is_read && node != nullptr) {
    ReadOptions options;
    options.max_age =
        std::chrono::duration_cast<Duration>(std::chrono::duration<double, std::milli>(settings_.max_age_ms));
    node->async_read_index(options, [this, node, due](std::error_code error, LogIndex) { complete(node, due, error); });
  } else {
    propose(node, due);
  }
}

/// The leader applies back-pressure if its own disk falls behind those of the followers. A closed loop then retries.
void Load::propose(RaftNode* node, Clock::time_point due) {
  const auto done = [this, node, due](std::error_code error, const Applied&) {
    if (error != errc::overloaded || settings_.rate || ordered_) return complete(node, due, error);
    ++refusals_;
    if (is_stopping_) return complete(node, due, {});  // its latency so far counts
    propose(node, due);
  };
  if (node == nullptr) return host_->async_submit({draw() % settings_.groups + 1}, command_, {}, done);
  if (ordered_) return ordered_->async_submit(command_, done);
  submits_ ? node->async_submit(command_, done) : node->async_propose(command_, done);
}

void Load::submit_blocking(RaftNode& node) {
  for (bool goes_on = true; goes_on;) {
    const Clock::time_point due = Clock::now();
    const std::error_code error = node.submit(command_).error();
    goes_on = count(due, Clock::now(), error);
  }
}

void Load::submit_with_futures(RaftNode& node) {
  std::deque<std::pair<Clock::time_point, std::future<Applied>>> open;
  const auto submit = [&] {
    const Clock::time_point due = Clock::now();
    open.emplace_back(due, node.async_submit(command_, asio::use_future));
  };
  while (open.size() < settings_.window) submit();
  for (; !open.empty(); open.pop_front()) {
    std::error_code error;
    try {
      open.front().second.get();
    } catch (const std::system_error& thrown) {
      error = thrown.code();
    }
    if (count(open.front().first, Clock::now(), error)) submit();
  }
}

void Load::submit_in_coroutines(RaftNode& node) {
  const auto client = [](Load* self, RaftNode* target) -> asio::awaitable<void> {
    for (bool goes_on = true; goes_on;) {
      const Clock::time_point due = Clock::now();
      std::error_code error;
      co_await target->async_submit(self->command_, asio::redirect_error(asio::use_awaitable, error));
      goes_on = self->count(due, Clock::now(), error);
    }
  };
  asio::io_context context;
  for (std::uint64_t i = 0; i < settings_.window; ++i) asio::co_spawn(context, client(this, &node), asio::detached);
  context.run();
}

void Load::complete(RaftNode* node, Clock::time_point due, std::error_code error) {
  const Clock::time_point now = Clock::now();
  if (count(due, now, error)) begin(node, now);
}

bool Load::count(Clock::time_point due, Clock::time_point now, std::error_code error) {
  const std::lock_guard lock(mutex_);
  if (error && !error_) error_ = error;
  // With a rate, a backlog from the warm-up must not raise the throughput above that rate.
  if ((settings_.rate ? due : now) >= measured_since_ && now < measured_until_) ++completed_;
  // Operations that end late count too. Otherwise, a pause at the end would not show.
  if (due >= measured_since_ && due < measured_until_) {
    latencies_us_.push_back(std::chrono::duration<float, std::micro>(now - due).count());
  }
  const bool goes_on = !error_ && !is_stopping_ && !settings_.rate;
  if (!goes_on && --in_flight_ == 0) idle_.notify_all();
  return goes_on;
}

void Load::stop() {
  is_stopping_ = true;
  if (pacer_.joinable()) pacer_.join();
  if (feed_reader_.joinable()) feed_reader_.join();
  std::unique_lock lock(mutex_);
  idle_.wait(lock, [this] { return in_flight_ == 0; });
  const bool is_overload = settings_.rate && (error_ == errc::overloaded || error_ == errc::timeout);
  if (is_overload) throw std::system_error(error_, "the cluster cannot keep up with --rate");
  if (error_) throw std::system_error(error_, "an operation failed");
}

Latencies Load::result(double seconds) {
  if (settings_.window == 0) return {.seconds = seconds};  // a host without a share of the operations
  if (completed_ == 0 || latencies_us_.empty()) throw std::runtime_error("no operation was complete in time");
  std::sort(latencies_us_.begin(), latencies_us_.end());
  const auto at = [this](double part) -> double {
    return latencies_us_[static_cast<std::size_t>(part * static_cast<double>(latencies_us_.size() - 1))];
  };
  return {static_cast<double>(completed_), seconds, at(0.5), at(0.99), at(0.999)};
}

}  // namespace libraft::bench
