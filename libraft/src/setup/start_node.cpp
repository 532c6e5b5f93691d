#include <libraft/start_node.hpp>

#include "base/api/host_folder.hpp"
#include "base/peer_address.hpp"
#include "platform/condition.hpp"
#include "setup/stop_signals.hpp"

#include <libraft/storage/posix_file_system.hpp>
#include <libraft/storage/wal_storage.hpp>
#include <libraft/transport/tcp_transport.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <future>
#include <thread>

namespace libraft {
namespace {

std::unique_ptr<Transport> default_transport(const NodeSetup& setup, const Peer& self, const NodeOptions& options) {
  TcpOptions tcp;
  tcp.listen = setup.listen.empty() ? std::string(base::without_name(self.address)) : setup.listen;
  tcp.tls = setup.tls;
  tcp.allow_insecure = setup.allow_insecure;
  tcp.message_bytes_max = std::max(tcp.message_bytes_max, options.core.command_bytes_max);
  return tcp_transport(std::move(tcp));
}

/// The owner of a StopSignals cannot react to a signal while it is in start_node(), and a start may wait for space for
/// ever. So this stops such a node. Any other start goes on, and the owner stops the node afterwards.
class SpaceWaitBreaker {
 public:
  explicit SpaceWaitBreaker(RaftNode& node) {
    if (setup::stop_signal_state() == setup::SignalState::unwatched) return;
    thread_ = std::thread([this, &node, ended = ended_.get_future()] {
      while (!has_stopped_ && !platform::is_ready_within(ended, std::chrono::milliseconds(50))) {
        if (setup::stop_signal_state() != setup::SignalState::taken) continue;
        const Status status = node.status();
        has_stopped_ = status.state == NodeState::starting && status.impairment == Impairment::no_space;
        if (has_stopped_) static_cast<void>(node.stop());
      }
    });
  }
  ~SpaceWaitBreaker() { static_cast<void>(end()); }
  SpaceWaitBreaker(const SpaceWaitBreaker&) = delete;
  SpaceWaitBreaker& operator=(const SpaceWaitBreaker&) = delete;

  /// Returns true if it has stopped the node.
  [[nodiscard]] bool end() {
    if (thread_.joinable()) {
      ended_.set_value();
      thread_.join();
    }
    return has_stopped_;
  }

 private:
  std::promise<void> ended_;
  bool has_stopped_ = false;  // belongs to the thread while it runs
  std::thread thread_;
};

}  // namespace

StartedNode start_node(NodeSetup setup, std::unique_ptr<StateMachine> state_machine) {
  const auto refuse = [](std::string reason) { return StartedNode(Failure{errc::invalid_options, std::move(reason)}); };
  const auto self =
      std::find_if(setup.members.begin(), setup.members.end(), [&](const Peer& peer) { return peer.id == setup.id; });
  if (self == setup.members.end()) {
    return refuse(fmt::format("`members` does not list this node, whose id is {}", setup.id.value));
  }
  if (setup.folder.empty() && !setup.make_storage) {
    return refuse("`folder` is empty. Give each node a folder of its own");
  }
  if (!setup.make_storage && base::is_folder_of_host(*posix_file_system(), setup.folder)) {
    return refuse(setup.folder + " has the data of a host, which a single node cannot open. Choose another `folder`");
  }

  NodeOptions options;
  options.id = setup.id;
  options.cluster_exists = setup.cluster_exists;
  if (setup.join) {
    options.join = Joining{*setup.join, self->address};
  } else {
    options.bootstrap.emplace().voters = setup.members;
  }
  if (setup.adjust) setup.adjust(options);

  Components components;
  components.storage = setup.make_storage ? setup.make_storage() : wal_storage(std::move(setup.folder));
  components.transport = setup.make_transport ? setup.make_transport() : default_transport(setup, *self, options);
  components.state_machine = std::move(state_machine);
  components.observer = std::move(setup.observer);
  components.logger = setup.logger ? std::move(setup.logger) : default_logger();

  std::string reason;
  auto node = RaftNode::create(std::move(options), std::move(components), {}, &reason);
  if (!node) return StartedNode(Failure{node.error(), std::move(reason)});
  SpaceWaitBreaker breaker(**node);
  const std::error_code error = setup.start ? setup.start(**node) : (*node)->start();
  if (breaker.end()) return StartedNode(Failure{errc::no_space, "a signal has ended the wait for space on the volume"});
  if (error) return StartedNode((*node)->status().failure.value_or(Failure{error, error.message()}));
  return StartedNode(*std::move(node));
}

}  // namespace libraft
