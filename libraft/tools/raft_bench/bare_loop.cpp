#include "bare_loop.hpp"

#include "processes.hpp"

#include <libraft/codec.hpp>
#include <libraft/core.hpp>
#include <libraft/divergence.hpp>
#include <libraft/group_host.hpp>
#include <libraft/storage/posix_file_system.hpp>

#include <fmt/format.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <cstring>
#include <ctime>
#include <memory>
#include <new>
#include <stdexcept>
#include <string>
#include <system_error>
#include <tuple>
#include <utility>
#include <vector>

namespace libraft::bench {
namespace {

constexpr std::chrono::seconds kBareElectionTimeout{4};
constexpr std::chrono::milliseconds kBareWarmUp{300};
constexpr std::chrono::milliseconds kBareTick{20};
constexpr std::chrono::seconds kBarePatience{180};
/// The log is reserved, and starts over at its end.
constexpr std::uint64_t kBareFileBytes = 256u << 20;

/// What the processes share.
struct Tally {
  std::atomic<std::uint64_t> led;    ///< groups with a leader
  std::atomic<std::uint64_t> ended;  ///< processes that have measured
  std::atomic<bool> has_failed;
  std::atomic<std::uint64_t> commands;
  std::atomic<std::uint64_t> cpu_us;
};

/// Precedes each message on a connection, and each record in the log.
struct Head {
  std::uint64_t size = 0;
  std::uint64_t checksum = 0;
};

template <class Value>
void append_framed(const Value& value, std::string& out) {
  const std::size_t at = out.size();
  out.append(sizeof(Head), '\0');
  encode(value, out);
  const std::string_view body = std::string_view(out).substr(at + sizeof(Head));
  const Head head{body.size(), stable_hash(body)};
  std::memcpy(&out[at], &head, sizeof head);
}

TimePoint bare_now() {
  return TimePoint(std::chrono::steady_clock::now().time_since_epoch());
}

std::uint64_t bare_cpu_us() {
  return static_cast<std::uint64_t>(std::clock()) * 1'000'000 / CLOCKS_PER_SEC;
}

/// One node of all groups.
class BareLoop {
 public:
  /// `sockets` has one for each node, and -1 for this one.
  BareLoop(const Settings& settings, std::uint64_t self, const std::vector<int>& sockets, Tally& tally);

  void run();

 private:
  struct Group {
    Core core;
    GroupId id;
    bool is_own = false;  ///< this node is meant to lead it
    bool leads = false;
    PersistId written = {};
    PersistId durable = {};
    std::vector<Outgoing> held = {};
  };
  struct Link {
    int socket = -1;
    std::string input = {};
    std::string output = {};
  };

  void step(Group& group, const Event& event);
  void propose(Group& group, std::uint64_t count);
  void queue(const Group& group, Message& message);
  void receive();
  void deliver(Link& link);
  void send();
  void sync();
  void tick();
  void measure();

  const Settings& settings_;
  const std::uint64_t self_;
  Tally& tally_;
  const Bytes command_;
  const std::shared_ptr<FileSystem> files_ = posix_file_system();
  std::unique_ptr<File> file_;
  std::uint64_t file_end_ = 0;
  std::string records_;
  std::vector<Link> links_;
  std::vector<char> buffer_ = std::vector<char>(256u << 10);
  std::vector<Group> groups_;
  std::vector<Group*> unsynced_;
  Effects effects_;
  TimePoint now_ = bare_now();
  TimePoint next_tick_;
  TimePoint loaded_at_ = kNever;
  std::uint64_t commands_ = 0;
  std::uint64_t cpu_us_ = 0;  // when the measurement began; zero before
  bool has_measured_ = false;
};

BareLoop::BareLoop(const Settings& settings, std::uint64_t self, const std::vector<int>& sockets, Tally& tally)
    : settings_(settings), self_(self), tally_(tally), command_(std::string(settings.command_bytes, 'x')) {
  file_ = files_->open(fmt::format("{}/bare-{}", settings.folder, self), OpenMode::create_or_truncate).value();
  std::error_code error = file_->truncate(kBareFileBytes);
  if (!error) error = file_->sync();
  if (error) throw std::system_error(error, "cannot reserve a file");
  Configuration members;
  for (const int socket : sockets) {
    links_.push_back({socket});
    members.voters.push_back({{links_.size()}, ""});
  }
  CoreOptions options;
  options.snapshot_after_bytes = 0;
  options.heartbeat_interval = kBareElectionTimeout / 4;
  options.election_timeout = kBareElectionTimeout;
  options.entry_cache_bytes =
      std::min<std::uint64_t>(options.entry_cache_bytes, HostBudget().cache_bytes / 4 * 3 / settings.groups);
  now_ = bare_now();
  groups_.reserve(settings.groups);
  for (std::uint64_t id = 1; id <= settings.groups; ++id) {
    const bool is_own = (id - 1) % settings.nodes + 1 == self;
    CoreStart start;
    start.recovered = recovered_from({{1}, {id}, {self}, {self}}, members, {}, {});
    start.seed = id * kNodesMax + self;
    start.now = is_own ? now_ - 2 * kBareElectionTimeout : now_;  // so that it campaigns first
    groups_.push_back({Core(options, start), {id}, is_own});
  }
}

void BareLoop::run() {
  const TimePoint given_up_at = now_ + kBarePatience;
  while (tally_.ended < settings_.nodes && !tally_.has_failed) {
    receive();
    if (now_ >= next_tick_) tick();
    if (loaded_at_ == kNever && now_ > given_up_at) throw std::runtime_error("some groups elect no leader");
    measure();
    send();
    sync();
    send();
  }
}

void BareLoop::step(Group& group, const Event& event) {
  group.core.step(now_, event, effects_);
  if (effects_.proposal && effects_.proposal->error)
    throw std::system_error(effects_.proposal->error, "a proposal failed");
  if (!effects_.log_reads.empty()) throw std::runtime_error("a follower fell behind the cache. Lower --window");
  if (effects_.persist) {
    append_framed(effects_.persist->entries, records_);
    if (std::exchange(group.written, effects_.persist->id) == group.durable) unsynced_.push_back(&group);
  }
  for (Outgoing& outgoing : effects_.messages) {
    outgoing.after <= group.durable ? queue(group, outgoing.message) : group.held.push_back(std::move(outgoing));
  }
  if (effects_.apply.empty()) return;
  std::uint64_t applied = 0;
  for (const Entries& run : effects_.apply) {
    for (const Entry& entry : run) applied += entry.kind == EntryKind::command ? 1 : 0;
  }
  step(group, EntriesApplied{effects_.apply.back().back().id.index});
  if (!group.leads) return;
  commands_ += applied;
  propose(group, applied);
}

void BareLoop::propose(Group& group, std::uint64_t count) {
  if (count != 0) step(group, Propose{std::vector<Bytes>(count, command_), {}});
}

void BareLoop::queue(const Group& group, Message& message) {
  message.route.cluster = {1};
  message.route.group = group.id;
  message.route.from = {self_};
  message.route.from_incarnation = {self_};
  append_framed(message, links_[message.route.to.value - 1].output);
}

void BareLoop::receive() {
  std::array<pollfd, kNodesMax> polled{};
  for (std::size_t i = 0; i < links_.size(); ++i) {
    polled[i] = {links_[i].socket, static_cast<short>(links_[i].output.empty() ? POLLIN : POLLIN | POLLOUT), 0};
  }
  ::poll(polled.data(), static_cast<nfds_t>(links_.size()),
         unsynced_.empty() ? static_cast<int>(kBareTick.count()) : 0);
  now_ = bare_now();
  for (std::size_t i = 0; i < links_.size(); ++i) {
    if ((polled[i].revents & POLLIN) == 0) continue;
    for (std::size_t count = buffer_.size(); count == buffer_.size();) {
      const ssize_t received = ::recv(links_[i].socket, buffer_.data(), buffer_.size(), MSG_DONTWAIT);
      count = received > 0 ? static_cast<std::size_t>(received) : 0;
      links_[i].input.append(buffer_.data(), count);
    }
    deliver(links_[i]);
  }
}

void BareLoop::deliver(Link& link) {
  const Bytes input(std::exchange(link.input, {}));
  std::size_t at = 0;
  for (Head head; input.size() - at >= sizeof head; at += sizeof head + head.size) {
    std::memcpy(&head, input.view().data() + at, sizeof head);
    if (input.size() - at - sizeof head < head.size) break;
    const Bytes body = input.slice(at + sizeof head, head.size);
    if (stable_hash(body.view()) != head.checksum) throw std::runtime_error("a message is damaged");
    Message message = decode_message(body).value();
    Group& group = groups_.at(message.route.group.value - 1);
    step(group, MessageReceived{std::move(message)});
  }
  link.input = input.view().substr(at);
}

void BareLoop::send() {
  for (Link& link : links_) {
    if (link.output.empty()) continue;
    const ssize_t sent = ::send(link.socket, link.output.data(), link.output.size(), MSG_DONTWAIT | MSG_NOSIGNAL);
    if (sent > 0) link.output.erase(0, static_cast<std::size_t>(sent));
  }
}

void BareLoop::sync() {
  if (unsynced_.empty()) return;
  if (file_end_ + records_.size() > kBareFileBytes) file_end_ = 0;
  std::error_code error = file_->write_at(file_end_, records_);
  if (!error) error = file_->sync();
  if (error) throw std::system_error(error, "cannot write a file");
  file_end_ += records_.size();
  records_.clear();
  now_ = bare_now();
  const std::vector<Group*> synced = std::exchange(unsynced_, {});
  for (Group* const group : synced) {
    group->durable = group->written;
    for (Outgoing& outgoing : group->held) queue(*group, outgoing.message);
    group->held.clear();
    step(*group, Persisted{group->durable});
  }
}

void BareLoop::tick() {
  next_tick_ = now_ + kBareTick;
  for (Group& group : groups_) {
    if (group.core.next_deadline() <= now_) step(group, TimeAdvanced{});
    if (!group.is_own || group.leads) continue;
    const CoreStatus status = group.core.status();
    group.leads = status.role == Role::leader && status.applied != LogIndex{};
    if (group.leads) ++tally_.led;
  }
  if (loaded_at_ != kNever || tally_.led < settings_.groups) return;
  loaded_at_ = now_;
  for (Group& group : groups_) {
    const std::uint64_t extra = group.id.value <= settings_.window % settings_.groups ? 1 : 0;
    if (group.leads) propose(group, settings_.window / settings_.groups + extra);
  }
}

void BareLoop::measure() {
  if (has_measured_ || loaded_at_ == kNever || now_ < loaded_at_ + kBareWarmUp) return;
  if (cpu_us_ == 0) {
    cpu_us_ = bare_cpu_us();
    commands_ = 0;
  }
  if (now_ < loaded_at_ + kBareWarmUp + std::chrono::seconds(settings_.seconds)) return;
  has_measured_ = true;
  tally_.commands += commands_;
  tally_.cpu_us += bare_cpu_us() - cpu_us_;
  ++tally_.ended;
}

}  // namespace

Measurement measure_bare_loop(const Settings& settings) {
  Tally& tally = *new (shared_memory(sizeof(Tally))) Tally{};
  std::vector sockets(settings.nodes, std::vector(settings.nodes, -1));
  for (std::size_t from = 0; from < settings.nodes; ++from) {
    for (std::size_t to = 0; to < from; ++to) std::tie(sockets[from][to], sockets[to][from]) = connected_sockets();
  }
  for (std::size_t node = 0; node < settings.nodes; ++node) {
    start_process("a bare loop", [&] { BareLoop(settings, node + 1, sockets[node], tally).run(); });
  }
  for (const std::vector<int>& of_node : sockets) {
    for (const int socket : of_node) {
      if (socket >= 0) ::close(socket);
    }
  }
  wait_for(settings.nodes, [&] { tally.has_failed = true; });
  if (tally.commands == 0) throw std::runtime_error("no operation was complete in time");
  const auto commands = static_cast<double>(tally.commands);
  Measurement result;
  result.ops_per_s = commands / static_cast<double>(settings.seconds);
  result.cpu_us_per_op = static_cast<double>(tally.cpu_us) / commands;
  return result;
}

}  // namespace libraft::bench
