// AddressedTransport: lets a simulated endpoint reach a host only at the address that the host has now.
//
// The network numbers machines. That number is the id of the host, except for the machines of a second cluster.
#pragma once

#include <libraft/transport.hpp>

#include <functional>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <utility>

namespace libraft::testkit::placed {

struct Directory {
  [[nodiscard]] bool is_beside(NodeId machine) const { return neighbours.contains(machine); }
  [[nodiscard]] NodeId id_of(NodeId machine) const { return is_beside(machine) ? neighbours.at(machine) : machine; }
  /// Returns the machine of a host with this id at this address, or zero. A neighbour hides the host of the cluster.
  [[nodiscard]] NodeId find(NodeId id, const std::string& address) const;

  std::map<NodeId, std::string> addresses;  ///< by machine; a host changes its address only while it is down
  /// Gets each request that is sent to an address without that host. May be empty.
  std::function<void(NodeId from, const Peer& to)> on_wrong_address;
  std::map<NodeId, NodeId> neighbours;  ///< their ids, by machine
};

/// Replies need no address, because they use the connection of the request.
class AddressedTransport final : public Transport, private MessageSink {
 public:
  /// `repeats` says whether to send a message of a group twice. Calls between hosts rely on TCP, which never does that.
  AddressedTransport(std::unique_ptr<Transport> endpoint, NodeId machine, const Directory& directory,
                     std::function<bool()> repeats)
      : endpoint_(std::move(endpoint)), machine_(machine), directory_(directory), repeats_(std::move(repeats)) {}

  [[nodiscard]] TransportLimits limits() const override { return {}; }
  [[nodiscard]] std::uint32_t newest_cluster_version() const override { return kNewestClusterVersion; }
  std::error_code start(const Identity& self, MessageSink& sink) override {
    sink_ = &sink;
    return endpoint_->start(self, *this);
  }
  void set_peers(std::span<const Peer> peers) override;
  void send(std::span<Message> messages) override;
  void stop() noexcept override { endpoint_->stop(); }

 private:
  /// Returns zero if no machine with this id has the known address.
  [[nodiscard]] NodeId machine_of(NodeId host) const;
  void receive(std::span<Message> messages) override;
  void peer_changed(NodeId machine, PeerEvent event) override;

  const std::unique_ptr<Transport> endpoint_;
  const NodeId machine_;
  const Directory& directory_;
  const std::function<bool()> repeats_;
  std::map<NodeId, std::string> known_;  // by id
  MessageSink* sink_ = nullptr;
};

}  // namespace libraft::testkit::placed
