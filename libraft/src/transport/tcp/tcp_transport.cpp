// The transport over TCP: checks the options, and hands messages over to its strand.
#include <libraft/transport/tcp_transport.hpp>

#include "transport/tcp/engine.hpp"
#include "transport/tcp/network.hpp"

#include <libraft/error.hpp>

#include <algorithm>
#include <iterator>
#include <memory>
#include <mutex>
#include <utility>

namespace libraft {
namespace {

/// A started transport. Everything except the public functions runs on a strand of the library's threads.
class RunningTransport {
 public:
  RunningTransport(const Identity& self, const TcpOptions& options, MessageSink& sink)
      : sink_(sink), engine_(self, options, sink), network_(engine_.shared()) {}
  RunningTransport(const RunningTransport&) = delete;
  RunningTransport& operator=(const RunningTransport&) = delete;
  ~RunningTransport() {
    engine_.stop([this] { network_.close(); });
  }

  [[nodiscard]] Expected<> start() {
    return engine_.open(network_.port()).transform([this] { engine_.accept(network_.port()); });
  }
  [[nodiscard]] const transport::Engine& engine() const { return engine_; }

  void set_peers(std::span<const Peer> peers) {
    const std::lock_guard lock(mutex_);
    new_peers_.emplace(peers.begin(), peers.end());
    wake();
  }

  void send(std::span<Message> messages) {
    std::size_t taken = 0;
    {
      const std::lock_guard lock(mutex_);
      taken = std::min(messages.size(), kWaitingMax - waiting_.size());
      std::move(messages.begin(), messages.begin() + static_cast<std::ptrdiff_t>(taken), std::back_inserter(waiting_));
      wake();
    }
    for (const Message& lost : messages.subspan(taken)) {
      sink_.peer_changed(lost.route.to, PeerEvent::dropped);
    }
  }

 private:
  /// The strand never blocks, so this many messages only wait if the logger of the user does.
  static constexpr std::size_t kWaitingMax = 65536;

  /// Schedules once for everything that arrives until the strand takes it. The node calls this at the end of a round,
  /// so its thread goes on with it, and no other one must wake.
  void wake() {
    if (std::exchange(is_awake_, true)) return;
    engine_.schedule([this] { take(); });
  }

  void take() {
    std::optional<std::vector<Peer>> peers;
    taken_.clear();
    {
      const std::lock_guard lock(mutex_);
      is_awake_ = false;
      peers = std::exchange(new_peers_, std::nullopt);
      taken_.swap(waiting_);
    }
    if (peers) network_.set_peers(*peers);
    network_.send(taken_);
    taken_.clear();  // frees the entries
  }

  MessageSink& sink_;
  transport::Engine engine_;
  transport::Network network_;  // by the strand
  std::vector<Message> taken_;

  std::mutex mutex_;
  std::vector<Message> waiting_;                // by mutex_
  std::optional<std::vector<Peer>> new_peers_;  // by mutex_
  bool is_awake_ = false;                       // by mutex_
};

class TcpTransport final : public Transport {
 public:
  explicit TcpTransport(TcpOptions options) : options_(std::move(options)) {}

  [[nodiscard]] TransportLimits limits() const override {
    return {options_.message_bytes_max, TransportLimits{}.in_flight_max};
  }

  [[nodiscard]] std::error_code start(const Identity& self, MessageSink& sink) override {
    if (running_) return errc::invalid_argument;
    problem_ = transport::problem_of(options_);
    if (!problem_.empty()) return errc::invalid_options;
    try {
      auto running = std::make_unique<RunningTransport>(self, options_, sink);
      if (const Expected<> started = running->start(); !started) {
        problem_ = started.error().reason;
        return started.error().error;
      }
      running_ = std::move(running);
      return {};
    } catch (const std::system_error& exception) {  // too many threads or open files
      problem_ = exception.what();
      return exception.code();
    }
  }

  void set_peers(std::span<const Peer> peers) override {
    if (running_) running_->set_peers(peers);
  }
  void send(std::span<Message> messages) override {
    if (running_) running_->send(messages);
  }
  void stop() noexcept override { running_.reset(); }
  [[nodiscard]] std::string error_detail() const override { return problem_; }
  [[nodiscard]] std::uint32_t newest_cluster_version() const override { return kNewestClusterVersion; }
  [[nodiscard]] std::optional<std::chrono::system_clock::time_point> certificate_expiry() const override {
    return running_ ? running_->engine().streams().expiry() : std::nullopt;
  }
  [[nodiscard]] std::map<NodeId, Failure> link_errors() const override {
    return running_ ? running_->engine().link_errors().all() : std::map<NodeId, Failure>();
  }

 private:
  const TcpOptions options_;
  std::unique_ptr<RunningTransport> running_;
  std::string problem_;  ///< of the last start()
};

}  // namespace

std::unique_ptr<Transport> tcp_transport(TcpOptions options) {
  return std::make_unique<TcpTransport>(std::move(options));
}

}  // namespace libraft
