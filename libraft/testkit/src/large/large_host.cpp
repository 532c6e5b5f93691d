#include "large/large_host.hpp"

#include "routing/replicas.hpp"

#include <chrono>
#include <optional>
#include <span>
#include <string>
#include <utility>

namespace libraft::testkit {
namespace {

constexpr Duration kLargeWorkDelayMax = std::chrono::microseconds(500);
constexpr std::uint64_t kLargeHostDraws = 200;

class CountingTransport final : public Transport {
 public:
  CountingTransport(std::unique_ptr<Transport> inner, std::uint64_t& count) : inner_(std::move(inner)), count_(count) {}

  [[nodiscard]] TransportLimits limits() const override { return inner_->limits(); }
  [[nodiscard]] std::uint32_t newest_cluster_version() const override { return inner_->newest_cluster_version(); }
  std::error_code start(const Identity& self, MessageSink& sink) override { return inner_->start(self, sink); }
  void set_peers(std::span<const Peer> peers) override { inner_->set_peers(peers); }
  void send(std::span<Message> messages) override {
    count_ += messages.size();
    inner_->send(messages);
  }
  void stop() noexcept override { inner_->stop(); }

 private:
  const std::unique_ptr<Transport> inner_;
  std::uint64_t& count_;
};

}  // namespace

class LargeHost::OwnedNode {
 public:
  OwnedNode(LargeHost& host, hosting::Process::Parts parts) : host_(host), runtime_(host.take_runtime()) {
    parts.setup.randomness = {host.random_.draw() | 1, {host.random_.draw() | 1}};
    node.emplace(std::move(parts.options), std::move(parts.components), runtime_, std::move(parts.setup));
  }
  ~OwnedNode() {
    runtime_.end_life();
    node.reset();
    runtime_.end_life();  // again, because the destructor may have posted a job
    host_.free_.push_back(&runtime_);
  }
  OwnedNode(const OwnedNode&) = delete;
  OwnedNode& operator=(const OwnedNode&) = delete;

  std::optional<node::Node> node;

 private:
  LargeHost& host_;
  SimulatedRuntime& runtime_;
};

class LargeHost::Process final : public hosting::Process, private Job {
 public:
  Process(LargeHost& host, SimulatedEndpoints& endpoints) : host_(host), endpoints_(endpoints) {}
  ~Process() = default;
  Process(const Process&) = delete;
  Process& operator=(const Process&) = delete;

  /// Lets the log take a turn soon if it has work.
  void poll() {
    if (log_ && log_->has_work() && !std::exchange(is_turn_due_, true)) writer_.submit(Lane::storage, *this);
  }

  [[nodiscard]] TimePoint now() const override { return host_.machine.now(); }
  [[nodiscard]] std::chrono::system_clock::time_point wall_time() const override {
    return std::chrono::sys_days(std::chrono::year(2026) / 1 / 1);
  }
  [[nodiscard]] std::uint64_t draw() override { return host_.random_.draw() | 1; }
  [[nodiscard]] SharedLogOptions log_options() override { return {.files = &host_.files_, .segment_bytes = 64u << 10}; }
  [[nodiscard]] std::shared_ptr<storage::shared::HostedLog> make_log(std::string folder,
                                                                     const SharedLogOptions& options) override {
    return log_ = storage::shared::driven_log(std::move(folder), options);
  }
  void call_log(std::function<void()> call) override { call(); }
  void watch(std::shared_ptr<hosting::GroupTable> /*table*/,
             std::shared_ptr<const hosting::LogFolders> /*logs*/) override {}
  [[nodiscard]] Expected<> listen() override { return {}; }
  [[nodiscard]] std::unique_ptr<Transport> transport() override {
    return transport_of(routing::kPlacementGroup, host_.sent.of_placement);
  }
  void probe(const Peer& /*host*/, std::function<void(Expected<>)> done) override { done({}); }
  [[nodiscard]] Expected<hosting::Replica> make_node(Parts parts) override {
    if (std::string reason = validate(parts.options); !reason.empty())
      return failed(errc::invalid_options, std::move(reason));
    const GroupId group = parts.options.group;
    if (!parts.components.transport) parts.components.transport = transport_of(group, host_.sent.of_groups);
    const auto owned = std::make_shared<OwnedNode>(host_, std::move(parts));
    return hosting::Replica{group, {owned, &owned->node.value()}};
  }
  void on_stopping(GroupId /*group*/) override {}
  void on_stopped(GroupId /*group*/) override {}
  [[nodiscard]] std::size_t workers() const override { return 1; }
  [[nodiscard]] Runtime& router_runtime(std::size_t /*worker*/) override { return router_; }
  [[nodiscard]] Runtime& add_runtime() override { return host_.take_runtime(); }
  [[nodiscard]] Duration linger(std::size_t /*worker*/, std::size_t /*groups*/) const override { return {}; }
  void close() override {}
  void drain() override {}

 private:
  [[nodiscard]] std::unique_ptr<Transport> transport_of(GroupId group, std::uint64_t& count) const {
    return std::make_unique<CountingTransport>(endpoints_.transport(host_.setup_.id, group), count);
  }
  void run() noexcept override {
    is_turn_due_ = false;
    if (log_->has_work()) log_->take_turn();
  }

  LargeHost& host_;
  SimulatedEndpoints& endpoints_;
  Runtime& writer_ = host_.take_runtime();
  Runtime& router_ = host_.take_runtime();
  std::shared_ptr<storage::shared::DrivenLog> log_;  // outlives its storages
  bool is_turn_due_ = false;
};

struct LargeHost::Life {
  Life(LargeHost& host, SimulatedEndpoints& endpoints) : process(host, endpoints), local(host.setup_, process) {}

  Process process;
  hosting::LocalGroups local;
  std::unique_ptr<hosting::HostCluster> cluster = std::make_unique<hosting::HostCluster>(local);
  std::unique_ptr<task::Runner> runner = std::make_unique<task::Runner>(process.add_runtime());
  bool is_serving = false;
};

LargeHost::LargeHost(EventHeap& heap, std::uint64_t seed, HostSetup setup)
    : machine(heap, *this, setup.id, seed, kLargeWorkDelayMax),
      setup_(std::move(setup)),
      random_(seed, kLargeHostDraws, setup_.id.value) {}

LargeHost::~LargeHost() = default;

void LargeHost::start(SimulatedEndpoints& endpoints) {
  if (life_) return;
  life_ = std::make_unique<Life>(*this, endpoints);
  life_->runner->spawn(
      life_->cluster->start(), [this](const Expected<>& started) { life_->is_serving = started.has_value(); }, [] {});
}

void LargeHost::spawn(task::Task<Expected<>> task) {
  life_->runner->spawn(
      std::move(task), [](const Expected<>&) {}, [] {});
}

void LargeHost::kill() {
  if (!life_) return;
  files_.power_off();
  for (SimulatedRuntime& runtime : runtimes_) runtime.end_life();
  life_->runner.reset();
  life_->cluster.reset();
  for (const hosting::Replica& replica : life_->local.table->contents().replicas) life_->local.table->erase(replica);
  life_.reset();
  free_.clear();
  for (SimulatedRuntime& runtime : runtimes_) {
    runtime.end_life();
    free_.push_back(&runtime);
  }
  files_.crash(1);  // keeps all pending changes
}

hosting::HostCluster* LargeHost::cluster() const {
  return life_ && life_->is_serving ? life_->cluster.get() : nullptr;
}

SimulatedRuntime& LargeHost::take_runtime() {
  if (free_.empty())
    return runtimes_.emplace_back(machine, static_cast<Host&>(*this), random_.draw(), kLargeWorkDelayMax);
  SimulatedRuntime& runtime = *free_.back();
  free_.pop_back();
  return runtime;
}

void LargeHost::on_lane_ran(NodeId /*host*/) {
  if (life_) life_->process.poll();
}

}  // namespace libraft::testkit
