// Port: the connections that other nodes make to this node.
#pragma once

#include "base/expected.hpp"
#include "platform/acceptor.hpp"
#include "transport/tcp/peer_links.hpp"
#include "transport/tcp/visitors.hpp"

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <system_error>
#include <utility>

namespace libraft::transport {

/// Invariant: there are at most `incoming_connections_max` connections.
///
/// Use it on the executor only, except for listen().
class Port final : public Connection::Owner {
 public:
  /// The shards of an endpoint have a Port each. The first one listens, and deals the connections out.
  struct Sharing {
    std::size_t number = 0;
    std::size_t count = 1;
    std::shared_ptr<Visitors> visitors;
    std::function<asio::any_io_executor(std::size_t shard)> executor_of = {};
    std::function<void(std::size_t shard, Tcp::socket socket)> hand_over = {};  ///< has take() called there
  };

  /// `on_visit` gets each node that has connected. That node is up, so this one can connect to it as well.
  Port(Shared& shared, std::function<void(NodeId)> on_visit, Sharing sharing);

  /// Opens the port. Call it first.
  [[nodiscard]] Expected<> listen();
  /// Accepts connections from now on.
  void accept();
  /// Takes a connection that was accepted for the executor of this port.
  void take(Tcp::socket socket);
  /// Lets the streams tend their certificates from now on.
  void tend();
  /// Ends all connections. Afterwards, only functions that have begun already may still run.
  void close();

  /// Returns the connection for `message`, or null if there is none. `links` lead to its receiver, and may be null.
  ///
  /// Requests go over `links`. Replies return over the connection of their request, whether or not its sender is a
  /// peer.
  [[nodiscard]] Connection* connection_for(const Message& message, PeerLinks* links) const;
  /// Returns the shard whose port has that connection.
  [[nodiscard]] std::size_t shard_for(const Message& message, PeerLinks* links) const;

 private:
  /// Returns false if the system refuses a connection, for example without file descriptors.
  [[nodiscard]] bool accept_waiting();
  [[nodiscard]] bool make_room(std::uint64_t number);
  void forget(std::uint64_t number);
  void log_second_disk(const Connection& connection, const Tcp::endpoint& other);
  void log_refusal(const Tcp::endpoint& remote, NodeId peer, const std::string& reason);

  void on_open(Connection& connection) override;
  void on_end(Connection& connection, const Problem& problem) override;

  Shared& shared_;
  const std::function<void(NodeId)> on_visit_;
  const Sharing sharing_;
  platform::Acceptor acceptor_;
  asio::steady_timer accept_again_;
  asio::steady_timer tend_again_;
  bool is_accept_failing_ = false;  ///< and the log says so
  std::size_t accepted_ = 0;
  std::uint64_t last_number_ = sharing_.number;  ///< modulo the count of the shards, a number tells its shard
  std::map<std::uint64_t, std::shared_ptr<Connection>> incoming_;  ///< by number, so the oldest comes first
  /// What was logged about connections from an address, until one from there is accepted.
  std::set<std::pair<asio::ip::address, std::string>> refusals_;
};

}  // namespace libraft::transport
