// The shared endpoint and the transports that it hands out: checks what their users pass in.
#include "transport/tcp/shared/shared_tcp.hpp"

#include "transport/tcp/shared/running_endpoint.hpp"

#include <libraft/error.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <mutex>
#include <random>
#include <utility>

namespace libraft::transport {
namespace {

using Workers = std::vector<std::shared_ptr<threads::Worker>>;

/// What an endpoint and its transports own together.
struct Hub {
  Hub(TcpOptions given, Workers on) : options(std::move(given)), workers(std::move(on)) {}

  const TcpOptions options;
  const Workers workers;
  std::atomic<RunningEndpoint*> running = nullptr;  ///< `owned`, for those who must not wait for the lock

  std::mutex mutex;
  std::unique_ptr<RunningEndpoint> owned;  // by mutex; never replaced
  std::string problem;                     // by mutex; of the last start
};

class TransportOfGroup final : public Transport {
 public:
  TransportOfGroup(std::shared_ptr<Hub> hub, std::size_t worker, std::size_t message_bytes_max)
      : hub_(std::move(hub)), worker_(worker), message_bytes_max_(message_bytes_max) {}
  TransportOfGroup(const TransportOfGroup&) = delete;
  TransportOfGroup& operator=(const TransportOfGroup&) = delete;
  ~TransportOfGroup() override { stop(); }

  [[nodiscard]] TransportLimits limits() const override {
    return {std::min(message_bytes_max_, hub_->options.message_bytes_max), TransportLimits{}.in_flight_max};
  }

  [[nodiscard]] std::error_code start(const Identity& self, MessageSink& sink) override {
    if (ticket_) return refuse("this transport has started already");
    if (hub_->running == nullptr) return refuse("the shared endpoint does not listen. Call SharedTcp::start first");
    const Identity& host = endpoint().self();
    if (self.cluster != host.cluster || self.node != host.node) {
      return refuse(
          fmt::format("group {} is node {} of cluster {:016x}, but the shared endpoint is node {} of cluster {:016x}",
                      self.group.value, self.node.value, self.cluster.value, host.node.value, host.cluster.value));
    }
    ticket_ = endpoint().start_group(self.group, sink, worker_);
    if (!ticket_) return refuse(fmt::format("group {} runs on this endpoint already. Stop it first", self.group.value));
    problem_.clear();
    return {};
  }

  void set_peers(std::span<const Peer> peers) override {
    if (ticket_) endpoint().set_peers(*ticket_, peers);
  }
  void send(std::span<Message> messages) override {
    if (ticket_ && !messages.empty()) endpoint().send(*ticket_, messages);
  }
  void stop() noexcept override {
    if (ticket_) endpoint().stop_group(*ticket_);
    ticket_.reset();
  }
  [[nodiscard]] std::string error_detail() const override { return problem_; }
  [[nodiscard]] std::uint32_t newest_cluster_version() const override { return kNewestClusterVersion; }
  [[nodiscard]] std::optional<std::chrono::system_clock::time_point> certificate_expiry() const override {
    return ticket_ ? endpoint().engine().streams().expiry() : std::nullopt;
  }
  /// Those of the whole endpoint. Any thread may ask, also without a start.
  [[nodiscard]] std::map<NodeId, Failure> link_errors() const override {
    return hub_->running != nullptr ? endpoint().engine().link_errors().all() : std::map<NodeId, Failure>();
  }

 private:
  [[nodiscard]] RunningEndpoint& endpoint() const { return *hub_->running; }
  [[nodiscard]] std::error_code refuse(std::string problem) {
    problem_ = std::move(problem);
    return errc::invalid_argument;
  }

  const std::shared_ptr<Hub> hub_;
  const std::size_t worker_;
  const std::size_t message_bytes_max_;
  std::optional<Ticket> ticket_;
  std::string problem_;  ///< of the last start()
};

class SharedEndpoint final : public ShardedTcp {
 public:
  SharedEndpoint(TcpOptions options, Workers workers)
      : hub_(std::make_shared<Hub>(std::move(options), std::move(workers))) {}

  [[nodiscard]] std::error_code start(ClusterId cluster, NodeId self, std::shared_ptr<Logger> logger) override {
    const std::lock_guard lock(hub_->mutex);
    if (hub_->owned) {
      hub_->problem = "the shared endpoint has started already";
      return errc::invalid_argument;
    }
    hub_->problem = self == NodeId{} ? "the id of a node must not be 0" : problem_of(hub_->options);
    if (!hub_->problem.empty()) return errc::invalid_options;
    try {
      // The groups have incarnations of their own. This one lets a peer notice two processes with one id.
      std::random_device device;
      const Incarnation process{std::uniform_int_distribution<std::uint64_t>(1)(device)};
      Workers workers = hub_->workers;
      if (workers.empty()) workers.push_back(std::make_shared<threads::Worker>(threads::ThreadPool::shared()));
      auto endpoint = std::make_unique<RunningEndpoint>(workers, Identity{cluster, kAllGroups, self, process},
                                                        hub_->options, std::move(logger));
      if (const Expected<> started = endpoint->start(); !started) {
        hub_->problem = started.error().reason;
        return started.error().error;
      }
      hub_->owned = std::move(endpoint);
      hub_->running = hub_->owned.get();
      return {};
    } catch (const std::system_error& exception) {  // too many threads or open files
      hub_->problem = exception.what();
      return exception.code();
    }
  }

  [[nodiscard]] std::unique_ptr<Transport> transport() override { return transport_on(0); }
  [[nodiscard]] std::unique_ptr<Transport> limited_transport_on(std::size_t worker,
                                                                std::size_t message_bytes_max) override {
    return std::make_unique<TransportOfGroup>(hub_, worker, message_bytes_max);
  }
  void probe(const Peer& peer, Probe::Done done) override { hub_->running.load()->probe(peer, done); }

  [[nodiscard]] std::string error_detail() const override {
    const std::lock_guard lock(hub_->mutex);
    return hub_->problem;
  }

 private:
  const std::shared_ptr<Hub> hub_;
};

}  // namespace

std::unique_ptr<ShardedTcp> sharded_tcp(TcpOptions options, Workers workers) {
  return std::make_unique<SharedEndpoint>(std::move(options), std::move(workers));
}

}  // namespace libraft::transport

namespace libraft {

std::unique_ptr<SharedTcp> shared_tcp(TcpOptions options) {
  return transport::sharded_tcp(std::move(options), {});
}

}  // namespace libraft
