#include "hosts.hpp"

#include "allocations.hpp"
#include "counting_files.hpp"
#include "processes.hpp"
#include "sized_state.hpp"

#include <libraft/group_host.hpp>
#include <libraft/start_node.hpp>

#include <fmt/format.h>
#include <poll.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <cstdlib>
#include <ctime>
#include <filesystem>
#include <fstream>
#include <functional>
#include <iterator>
#include <new>
#include <stdexcept>
#include <string>
#include <system_error>
#include <variant>

namespace libraft::bench {
namespace {

/// Keeps Hosts::Leaders up to date for one group.
class LeaderCounter final : public Observer {
 public:
  explicit LeaderCounter(Hosts::Leaders& leaders) : leaders_(leaders) {}

  void on_event(const NodeEvent& event) noexcept override {
    const auto* const change = std::get_if<LeaderChanged>(&event);
    if (change == nullptr) return;
    if (leader_) --leaders_[leader_->value];
    leader_ = change->leader;
    if (leader_) ++leaders_[leader_->value];
  }

 private:
  Hosts::Leaders& leaders_;
  std::optional<NodeId> leader_;
};

double cpu_seconds_of(pid_t process) {
#if defined(__APPLE__)
  static_cast<void>(process);
  throw std::runtime_error("macOS does not tell the processor time of a host");
#else
  clockid_t clock = 0;
  timespec time{};
  if (::clock_getcpuclockid(process, &clock) != 0 || ::clock_gettime(clock, &time) != 0) {
    throw std::runtime_error("cannot read the processor time of a host");
  }
  return static_cast<double>(time.tv_sec) + static_cast<double>(time.tv_nsec) / 1e9;
#endif
}

/// Each group gets its share of `count`. Returns those of the groups that the host leads.
std::vector<RaftNode*> slots_of(const GroupHost& host, const Settings& settings, std::uint64_t count) {
  std::vector<RaftNode*> slots;
  for (std::uint64_t slot = 0; slot < count; ++slot) {
    RaftNode* const node = host.group({slot % settings.groups + 1}).get();
    const bool is_stuck = settings.has_stuck_group && slot % settings.groups == 0;
    if (node->leader() == host.id() && !is_stuck) slots.push_back(node);
  }
  return slots;
}

/// Routed commands are divided equally among the hosts. Other operations begin on the leader of their group.
Latencies run_share(GroupHost& host, const Settings& settings, const std::function<void()>& mark) {
  Settings own = settings;
  if (settings.call == "route") {
    if (own.rate) *own.rate /= static_cast<double>(settings.nodes);
    if (!own.rate) own.window = (settings.window + host.id().value - 1) / settings.nodes;
    return Load(host, own).measure(mark);
  }
  const std::vector<RaftNode*> slots = slots_of(host, settings, settings.rate ? settings.groups : settings.window);
  own.window = slots.size();
  if (slots.empty()) own.rate.reset();
  if (own.rate) *own.rate *= static_cast<double>(slots.size()) / static_cast<double>(settings.groups);
  return Load(slots, own).measure(mark);
}

HostReport measure_load(GroupHost& host, const Settings& settings, const std::atomic<std::uint64_t>& syncs) {
  std::vector<HostReport> marks;
  const auto mark = [&] {
    // The state machines get stuck when the measurement begins.
    if (settings.has_stuck_group && marks.empty()) {
      host.group({1})->async_propose(Bytes("x"), [](std::error_code, const Applied&) {});
    }
    const Metrics metrics = host.summary().metrics;
    marks.push_back({.latencies = {},
                     .cpu_us = cpu_seconds_of(::getpid()) * 1e6,
                     .syncs = static_cast<double>(syncs),
                     .allocations = static_cast<double>(allocations()),
                     .snapshots = metrics.snapshots_taken,
                     .messages = metrics.messages_sent});
  };
  HostReport report;
  report.latencies = run_share(host, settings, mark);
  report.messages = marks[1].messages - marks[0].messages;
  report.cpu_us = marks[1].cpu_us - marks[0].cpu_us;
  report.syncs = marks[1].syncs - marks[0].syncs;
  report.allocations = marks[1].allocations - marks[0].allocations;
  report.snapshots = marks[1].snapshots - marks[0].snapshots;
  return report;
}

}  // namespace

Hosts::Hosts(const Settings& settings)
    : settings_(settings),
      members_(settings, board_),
      leaders_(static_cast<Leaders*>(shared_memory(settings.nodes * sizeof(Leaders)))) {}

Hosts::~Hosts() {
  kill_all();
}

void Hosts::start_all() {
  for (std::size_t number = 0; number < settings_.nodes; ++number) {
    new (&leaders_[number]) Leaders{};
    std::array<int, 2> ends{};
    if (::socketpair(AF_UNIX, SOCK_STREAM, 0, ends.data()) != 0) {
      throw std::system_error(errno, std::generic_category(), "cannot create a socket");
    }
    const pid_t id = start_process(fmt::format("host {}", number + 1), [&] {
      // A host must see the end of its socket if this process dies.
      ::close(ends[0]);
      for (const Process& other : processes_) ::close(other.socket);
      serve(number, ends[1]);
    });
    ::close(ends[1]);
    processes_.push_back({id, ends[0]});
  }
}

void Hosts::kill_last() {
  const Process process = processes_.back();
  processes_.pop_back();
  ::kill(process.id, SIGKILL);
  ::waitpid(process.id, nullptr, 0);
  ::close(process.socket);
}

void Hosts::kill_all() {
  for (const Process& process : processes_) ::kill(process.id, SIGKILL);  // before any of them begins elections
  while (!processes_.empty()) kill_last();
}

bool Hosts::have_leaders() const {
  bool have_all = true;
  for (std::size_t number = 0; number < processes_.size(); ++number) {
    pollfd end{processes_[number].socket, POLLIN, 0};
    if (::poll(&end, 1, 0) > 0) throw std::runtime_error("a process failed");
    std::uint64_t led = 0;
    for (std::size_t leader = 1; leader <= processes_.size(); ++leader) led += leaders_[number][leader];
    have_all = have_all && led == settings_.groups;
  }
  return have_all;
}

std::vector<HostReport> Hosts::ask(Order order) const {
  for (const Process& process : processes_) {
    if (::send(process.socket, &order, sizeof order, MSG_NOSIGNAL) < 0) throw std::runtime_error("a process failed");
  }
  std::vector<HostReport> reports(processes_.size());
  for (std::size_t i = 0; i < reports.size(); ++i) {
    if (!read_all(processes_[i].socket, &reports[i], sizeof(HostReport))) throw std::runtime_error("a process failed");
  }
  return reports;
}

Resources Hosts::resources() const {
  if (!std::filesystem::exists("/proc/self/fd")) throw std::runtime_error("the measurement of hosts needs Linux");
  Resources most;
  for (const Process& process : processes_) {
    const std::string folder = fmt::format("/proc/{}", process.id);
    std::ifstream status(folder + "/status");
    for (std::string name; status >> name;) {
      if (name != "VmRSS:" && name != "VmHWM:" && name != "Threads:") continue;
      std::uint64_t value = 0;
      status >> value;
      if (name == "VmRSS:") most.rss_mib = std::max(most.rss_mib, static_cast<double>(value) / 1024);
      if (name == "VmHWM:") most.peak_rss_mib = std::max(most.peak_rss_mib, static_cast<double>(value) / 1024);
      if (name == "Threads:") most.threads = std::max(most.threads, value);
    }
    const auto descriptors = std::distance(std::filesystem::directory_iterator(folder + "/fd"), {});
    most.descriptors = std::max(most.descriptors, static_cast<std::uint64_t>(descriptors));
  }
  return most;
}

std::vector<double> Hosts::cpu_seconds() const {
  std::vector<double> seconds(processes_.size());
  for (std::size_t i = 0; i < seconds.size(); ++i) seconds[i] = cpu_seconds_of(processes_[i].id);
  return seconds;
}

/// The life of a host.
void Hosts::serve(std::size_t number, int socket) const {
  std::atomic<std::uint64_t> syncs = 0;
  const std::unique_ptr<FileSystem> files = counting_files(syncs);
  HostSetup setup;
  setup.id = members_.peers()[number].id;
  setup.folder = fmt::format("{}/host-{}", settings_.folder, setup.id.value);
  setup.members = members_.peers();
  setup.make_state_machine = [this](GroupId group) {
    return settings_.has_stuck_group && group.value == 1 ? stuck_state() : sized_state(settings_.state_mib);
  };
  for (std::uint64_t log = 2; log <= settings_.logs; ++log)
    setup.more_folders.push_back(fmt::format("{}-{}", setup.folder, log));
  setup.budget.workers = settings_.workers;
  if (settings_.counts_allocations) count_allocations();
  setup.make_observer = [this, number](GroupId) { return std::make_shared<LeaderCounter>(leaders_[number]); };
  setup.tls = members_.tls();
  setup.logger = stderr_logger(LogLevel::error);
  setup.budget.groups_max = settings_.groups;
  setup.adjust_log = [&files](SharedLogOptions& log) { log.files = files.get(); };
  const std::unique_ptr<GroupHost> host = start_host(std::move(setup)).value();
  std::vector<GroupId> groups(settings_.groups);
  for (std::size_t i = 0; i < groups.size(); ++i) groups[i] = {i + 1};
  if (std::string reason; host->create(std::move(groups), {}, &reason)) throw std::runtime_error(reason);
  for (Order order{}; read_all(socket, &order, sizeof order);) {
    HostReport report;
    if (order == Order::load) report = measure_load(*host, settings_, syncs);
    if (order == Order::report) report.asleep = host->summary().asleep;
    write_all(socket, &report, sizeof report);
  }
}

}  // namespace libraft::bench
