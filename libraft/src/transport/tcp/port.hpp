// Port: the connections that other nodes make to this node.
#pragma once

#include "transport/tcp/peer_links.hpp"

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
  /// `on_visit` gets each node that has connected. That node is up, so this one can connect to it as well.
  Port(Shared& shared, std::function<void(NodeId)> on_visit);

  /// Opens the port. If that fails, `problem` says what to do. Call it first.
  [[nodiscard]] std::error_code listen(std::string& problem);
  /// Accepts connections from now on.
  void accept();
  /// Lets the streams tend their certificates from now on.
  void tend();
  /// Ends all connections. Afterwards, only functions that have begun already may still run.
  void close();

  /// Returns the connection for `message`, or null if there is none. `links` lead to its receiver, and may be null.
  ///
  /// Requests go over `links`. Replies return over the connection of their request, whether or not its sender is a
  /// peer.
  [[nodiscard]] Connection* connection_for(const Message& message, PeerLinks* links) const;

 private:
  void on_accepted(Tcp::socket socket);
  [[nodiscard]] bool make_room();
  void log_second_disk(const Connection& connection);
  void log_refusal(const Tcp::endpoint& remote, NodeId peer, const std::string& reason);

  void on_open(Connection& connection) override;
  void on_end(Connection& connection, const Problem& problem) override;

  Shared& shared_;
  const std::function<void(NodeId)> on_visit_;
  Tcp::acceptor acceptor_;
  asio::steady_timer accept_again_;
  asio::steady_timer tend_again_;
  bool is_accept_failing_ = false;  ///< and the log says so
  std::uint64_t last_number_ = 0;
  std::map<std::uint64_t, std::shared_ptr<Connection>> incoming_;  ///< by number, so the oldest comes first
  /// What was logged about connections from an address, until one from there is accepted.
  std::set<std::pair<asio::ip::address, std::string>> refusals_;
};

}  // namespace libraft::transport
