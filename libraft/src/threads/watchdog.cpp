#include "threads/watchdog.hpp"

#include "platform/condition.hpp"
#include "platform/fork.hpp"
#include "platform/process.hpp"
#include "platform/signals.hpp"

#include <asio/post.hpp>

#include <atomic>
#include <chrono>
#include <exception>
#include <map>
#include <mutex>
#include <system_error>
#include <thread>
#include <utility>
#include <vector>

namespace libraft::threads {

struct Watchdog::Pulse {
  std::atomic<bool> is_awaited = false;  ///< a function waits on the strand
  std::atomic<bool> is_stuck = false;
};

/// The thread, and all that it watches.
class Watchdog::Patrol {
 public:
  [[nodiscard]] static std::shared_ptr<Patrol> shared() {
    static std::mutex mutex;
    static std::weak_ptr<Patrol> known;
    const std::lock_guard lock(mutex);
    std::shared_ptr<Patrol> patrol = known.lock();
    if (!patrol || patrol->fork_.is_inherited()) known = patrol = std::make_shared<Patrol>();
    return patrol;
  }

  Patrol() : thread_(platform::thread_without_signals([state = state_] { state->run(); })) {}
  /// The thread may hang in the logger, as the strand does.
  ~Patrol() {
    std::unique_lock lock(state_->mutex);
    state_->is_ending = true;
    const bool is_reporting = state_->is_reporting;
    lock.unlock();
    state_->has_ended.notify_one();
    is_reporting ? thread_.detach() : thread_.join();
  }
  Patrol(const Patrol&) = delete;
  Patrol& operator=(const Patrol&) = delete;

  void add(const std::shared_ptr<Pulse>& pulse, Subject subject) {
    const std::lock_guard lock(state_->mutex);
    state_->watched.emplace(pulse, Watched{std::move(subject)});
  }
  void remove(const std::shared_ptr<Pulse>& pulse) {
    std::unique_lock lock(state_->mutex);
    const auto removed = state_->watched.extract(pulse);
    lock.unlock();
  }

 private:
  static constexpr std::chrono::seconds kInterval{1};
  /// Several election timeouts of a single node, and more than a busy machine delays a thread.
  static constexpr int kLooksUntilStuck = 5;

  struct Watched {
    Subject subject;
    int looks = 0;  ///< since the function was posted
  };
  struct Report {
    std::shared_ptr<Logger> logger;
    LogLevel level;
    std::string line;
  };
  struct State {
    void run();
    static void look(const std::shared_ptr<Pulse>& pulse, Watched& each, std::vector<Report>& reports);

    std::mutex mutex;  // guards the members below
    platform::Condition has_ended;
    std::map<std::shared_ptr<Pulse>, Watched> watched;
    bool is_reporting = false;
    bool is_ending = false;
  };

  platform::ForkGuard fork_;
  const std::shared_ptr<State> state_ = std::make_shared<State>();
  std::thread thread_;
};

void Watchdog::Patrol::State::run() {
  platform::name_this_thread("raft-watchdog");
  std::unique_lock lock(mutex);
  while (!has_ended.timed_wait(lock, kInterval, [this] { return is_ending; })) {
    std::vector<Report> reports;
    for (auto& [pulse, each] : watched) {
      try {
        look(pulse, each, reports);
      } catch (const std::exception&) {  // no thread
        pulse->is_awaited = pulse->is_stuck.load();
      }
    }
    if (reports.empty()) continue;
    is_reporting = true;
    lock.unlock();
    for (const auto& [logger, level, line] : std::exchange(reports, {})) {
      if (logger && logger->is_enabled(level)) logger->log(level, line);
    }
    lock.lock();
    is_reporting = false;
  }
}

void Watchdog::Patrol::State::look(const std::shared_ptr<Pulse>& pulse, Watched& each, std::vector<Report>& reports) {
  const Subject& subject = each.subject;
  if (!pulse->is_awaited) {
    pulse->is_stuck = false;
    if (std::exchange(each.looks, 0) >= kLooksUntilStuck)
      reports.push_back({subject.logger, LogLevel::warning, subject.name + " runs again"});
    if (subject.is_in_use && !subject.is_in_use()) return;
    pulse->is_awaited = true;
    const auto answer = [pulse] { pulse->is_awaited = pulse->is_stuck = false; };
    return subject.pool ? subject.pool->schedule(subject.strand, answer) : asio::post(subject.strand, answer);
  }
  if (++each.looks != kLooksUntilStuck) return;
  pulse->is_stuck = true;
  reports.push_back({subject.logger, LogLevel::error,
                     subject.name + " has not run for 5 s, so no request ends. An observer, a logger or a handler "
                                    "without an executor blocks it, or its executor has stopped"});
  if (!subject.pool) return;
  // Other nodes and the health checks may depend on the same thread.
  platform::thread_without_signals([pulse, pool = subject.pool] {
    while (pulse->is_stuck) pool->help();
  }).detach();
}

Watchdog::Watchdog(Subject subject) : pulse_(std::make_shared<Pulse>()) {
  try {
    patrol_ = Patrol::shared();
  } catch (const std::system_error&) {
    return;
  }
  patrol_->add(pulse_, std::move(subject));
}

void Watchdog::end() {
  if (const std::shared_ptr<Patrol> patrol = std::move(patrol_)) patrol->remove(pulse_);
  pulse_->is_stuck = false;
}

bool Watchdog::is_stuck() const {
  return pulse_->is_stuck;
}

}  // namespace libraft::threads
