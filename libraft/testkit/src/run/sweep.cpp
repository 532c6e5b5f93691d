// simulate(): many runs in parallel. Some seeds run twice to check that both runs are equal.
#include "run/trial.hpp"
#include "run/waivers.hpp"

#include <libraft/testkit/simulate.hpp>

#include <algorithm>
#include <array>
#include <chrono>
#include <mutex>
#include <stdexcept>
#include <system_error>
#include <thread>

namespace libraft::testkit {
namespace {

constexpr std::uint64_t kTwiceEvery = 50;

class Sweep {
 public:
  Sweep(const Service& service, const SimulateOptions& options)
      : service_(service), options_(options), begun_(std::chrono::steady_clock::now()), next_(options.first_seed) {
    report_.first_seed = options.first_seed;
    report_.jobs = options.jobs != 0 ? options.jobs : std::max(1u, std::thread::hardware_concurrency());
  }

  SimulateReport run() {
    std::vector<std::thread> threads;
    try {
      for (std::size_t i = 1; i < report_.jobs; ++i) threads.emplace_back([this] { work(); });
    } catch (const std::system_error&) {  // too many threads: continue with those that exist
      const std::lock_guard lock(mutex_);
      report_.jobs = threads.size() + 1;
    }
    work();
    for (std::thread& thread : threads) thread.join();
    std::sort(report_.violations.begin(), report_.violations.end(),
              [](const FailedRun& a, const FailedRun& b) { return a.seed < b.seed; });
    // A waiver that only one kind of run can use must not hide behind the runs of the other kind.
    for (SimulateReport& kind : kinds_) {
      kind.first_seed = report_.first_seed;
      for (FailedRun& violation : judge_waivers(service_, options_, kind, report_.seeds))
        report_.violations.push_back(std::move(violation));
    }
    report_.simulated_hours = std::chrono::duration<double, std::ratio<3600>>(simulated_).count();
    report_.real_seconds = seconds_so_far();
    return std::move(report_);
  }

 private:
  void work() {
    while (const auto seed = take_seed()) {
      if (options_.on_run) options_.on_run(*seed);
      TrialResult result = run_seed(service_, options_, *seed);
      const bool is_twice = *seed % kTwiceEvery == (result.has_operator ? 1 : 0);
      if (is_twice && !result.finding) {
        const TrialResult again = run_seed(service_, options_, *seed);
        if (again.finding || again.trace_hash != result.trace_hash || again.state != result.state)
          result.finding = BrokenRule{"iT1", {}, {}, "two runs of the same seed differ"};
      }
      add(result, is_twice, result.finding ? std::optional(explain(service_, options_, *seed, result)) : std::nullopt);
    }
  }

  std::optional<std::uint64_t> take_seed() {
    const std::lock_guard lock(mutex_);
    const std::uint64_t begun = next_ - options_.first_seed;
    if (report_.violations.size() >= options_.violations_max) return std::nullopt;
    if (begun >= options_.seeds.value_or(options_.minutes ? ~std::uint64_t{0} : 1)) return std::nullopt;
    if (options_.minutes && begun >= report_.jobs && seconds_so_far() >= *options_.minutes * 60) return std::nullopt;
    return next_++;
  }

  void add(const TrialResult& result, bool is_twice, std::optional<FailedRun> violation) {
    const std::lock_guard lock(mutex_);
    ++report_.seeds;
    simulated_ += result.simulated;
    report_.events += result.events;
    report_.requests += result.requests;
    report_.crashes += result.crashes;
    report_.twice += is_twice ? 1 : 0;
    for (const auto& [fault, count] : result.faults) report_.faults[fault] += count;
    for (const auto& [effect, count] : result.effects) report_.effects[effect] += count;
    for (const auto& [mark, count] : result.marks) report_.marks[mark] += count;
    for (const auto& [pair, count] : result.pairs) report_.pairs[pair] += count;
    SimulateReport& of_kind = kinds_.at(result.has_operator ? 1 : 0);
    ++of_kind.seeds;
    for (const Waiver waiver : result.waivers) {
      for (SimulateReport* each : {&report_, &of_kind}) ++each->waivers[std::string(kind_of(waiver).name)];
    }
    if (violation) report_.violations.push_back(*std::move(violation));
  }

  [[nodiscard]] double seconds_so_far() const {
    return std::chrono::duration<double>(std::chrono::steady_clock::now() - begun_).count();
  }

  const Service& service_;
  const SimulateOptions& options_;
  const std::chrono::steady_clock::time_point begun_;
  std::mutex mutex_;  // protects the members below
  std::uint64_t next_;
  Duration simulated_{};
  SimulateReport report_;
  std::array<SimulateReport, 2> kinds_;  // the runs and waivers without a placement, and with one
};

/// Sessions need submit(). No run has two nodes with the same id, or loses a majority of the disks. Only the fault
/// disk.lost_entries leads to the other situations, and it strikes only if the options name it.
void drop_impossible_marks(SimulateReport& report, const Service& service) {
  for (const char* mark : {"commands_forwarded", "commands_forwarded_again", "new_request_refused", "repeat_skipped",
                           "clients_forgotten"}) {
    if (!service.uses_submit) report.marks.erase(mark);
  }
  for (const char* name : {"early_command_skipped", "sessions_released"}) {
    if (!service.uses_submit || service.client) report.marks.erase(name);
  }
  for (const char* mark : {"another_cluster_refused", "second_disk_refused"}) report.marks.erase(mark);
  if (report.faults.count("disk.lost_entries") != 0) return;
  for (const char* mark : {"acknowledgement_before_loss", "follower_lost_entries", "own_entries_lost"})
    report.marks.erase(mark);
}

/// A node without snapshots installs none, and never compacts its log.
void drop_marks_of_snapshots(SimulateReport& report) {
  for (const char* part : {"snapshot", "install", "chunk", "compaction", "host_restore", "host_transfer",
                           "host_salvage", "host_mark", "host_roster", "placed_", "append_before_own_start",
                           "crash_between_publish_and_cut", "log_read_failed", "log_trimmed_for_space"}) {
    std::erase_if(report.marks,
                  [part](const auto& mark) { return mark.second == 0 && mark.first.find(part) != std::string::npos; });
  }
}

/// A run of hosts is short and lacks some faults, so only the situations of hosts must occur.
void drop_marks_of_one_group(SimulateReport& report) {
  std::erase_if(report.marks, [](const auto& mark) {
    return mark.second == 0 && !mark.first.starts_with("host_") && !mark.first.starts_with("placed_");
  });
}

}  // namespace

SimulateReport simulate(const Service& service, const SimulateOptions& options) {
  if (const std::string reason = validate(service, options); !reason.empty()) throw std::invalid_argument(reason);
  SimulateReport report = Sweep(service, options).run();
  drop_impossible_marks(report, service);
  if (!has_snapshots(service)) drop_marks_of_snapshots(report);
  if (options.hosts) drop_marks_of_one_group(report);
  for (FailedRun& violation : judge_pairs(service, options, report)) report.violations.push_back(std::move(violation));
  return report;
}

}  // namespace libraft::testkit
