#include "transport/tcp/port.hpp"

#include "codec/previous_wire.hpp"
#include "platform/sockets.hpp"

#include <libraft/error.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <chrono>

namespace libraft::transport {
namespace {

/// Enough for all real problems, and little for an attacker who invents new ones.
constexpr std::size_t kRefusalsMax = 1000;
/// If the process has no more file descriptors, for example.
constexpr std::chrono::milliseconds kAcceptPause{100};
constexpr const char* kNoRoom = "`incoming_connections_max` connections are in use";

/// Returns true if the message takes the connection of its request, as long as that is open.
bool follows_request(const Message& message, Connection* own) {
  // Only an RpcRequest avoids the connection of the heartbeats for the sake of its reply.
  const bool would_delay = has_large_note(message) && !codec::rpc_service_of(message);
  if (would_delay && own != nullptr && own->is_open()) return false;
  return !is_request(message.body);
}

}  // namespace

Port::Port(Shared& shared, std::function<void(NodeId)> on_visit, Sharing sharing)
    : shared_(shared),
      on_visit_(std::move(on_visit)),
      sharing_(std::move(sharing)),
      acceptor_(shared.executor),
      accept_again_(shared.executor),
      tend_again_(shared.executor) {
  shared.visitors = sharing_.visitors;
}

Connection* Port::connection_for(const Message& message, PeerLinks* links) const {
  const Routing& route = message.route;
  Connection* const own = links == nullptr ? nullptr : &links->connection_for(message);
  if (follows_request(message, own)) {
    const auto asked = incoming_.find(route.exchange);
    if (asked != incoming_.end() && asked->second->is_open() && asked->second->peer() == route.to) {
      return asked->second.get();
    }
  }
  return own;
}

std::size_t Port::shard_for(const Message& message, PeerLinks* links) const {
  if (sharing_.count == 1 || message.route.exchange == 0) return sharing_.number;
  Connection* const own = links == nullptr ? nullptr : &links->connection_for(message);
  return follows_request(message, own) ? message.route.exchange % sharing_.count : sharing_.number;
}

Expected<> Port::listen() {
  const std::string& listen = shared_.options.listen;
  const auto address = split_address(listen);
  if (!address) {
    return failed(errc::invalid_options,
                  fmt::format("`listen` is \"{}\". Set it to an address and a port, such as 10.0.0.1:7000", listen));
  }
  std::error_code error;
  Tcp::resolver resolver(shared_.executor);
  const auto found = resolver.resolve(address->host, std::to_string(address->port), Tcp::resolver::passive, error);
  if (error || found.empty()) {
    return failed(errc::invalid_options,
                  fmt::format("`listen` is \"{}\", and this name cannot be looked up: {}", listen, error.message()));
  }
  const Tcp::endpoint endpoint = *found.begin();
  if (!shared_.allows(endpoint.address())) {
    return failed(errc::invalid_options,
                  fmt::format("`listen` is \"{}\", which other machines can reach, and there is no TLS. Set `tls`, or "
                              "`allow_insecure` if everyone in the network is trusted, or listen on 127.0.0.1",
                              listen));
  }
  if (platform::is_loopback(endpoint.address()) && address->host != endpoint.address().to_string())
    shared_.loopback = endpoint.address().to_string();
  acceptor_.open(endpoint.protocol(), error);
  if (!error) platform::keep_from_children(acceptor_.native_handle());
  if (!error) platform::allow_rebinding(acceptor_.native_handle());
  if (!error) acceptor_.bind(endpoint, error);
  if (!error) acceptor_.listen(asio::socket_base::max_listen_connections, error);
  // Without this option, Asio would wait for the next connection after an aborted one.
  if (!error) acceptor_.set_option(Tcp::acceptor::enable_connection_aborted(true), error);
  if (!error) acceptor_.non_blocking(true, error);
  if (error) {
    const char* const advice = error == asio::error::address_in_use ? "Stop the other process or choose another port"
                                                                    : "Check that the address belongs to this machine";
    return failed(platform::socket_error(error),
                  fmt::format("cannot listen on {}: {}. {}", listen, error.message(), advice));
  }
  shared_.pool.watch(acceptor_.native_handle());
  shared_.sink.log(LogLevel::info, fmt::format("listens for other nodes on {}", to_string(acceptor_.local_endpoint())));
  return {};
}

void Port::close() {
  for (const auto& [number, connection] : incoming_) connection->close();
  incoming_.clear();
  acceptor_.stop_listening();
  accept_again_.cancel();
  tend_again_.cancel();
}

void Port::tend() {
  if (!acceptor_.is_open() || !shared_.options.tls) return;
  tend_again_.expires_after(std::chrono::seconds(1));
  tend_again_.async_wait([this, in_use = shared_.in_use](std::error_code) { tend(); });
  shared_.guard([this] { shared_.streams->tend(); });
}

void Port::accept() {
  if (!acceptor_.is_open()) return;
  bool has_worked = false;
  shared_.guard([&] { has_worked = accept_waiting(); });
  const auto again = [this, in_use = shared_.in_use](std::error_code) { accept(); };
  if (has_worked) return acceptor_.async_wait_for_client(again);
  accept_again_.expires_after(kAcceptPause);
  accept_again_.async_wait(again);
}

bool Port::accept_waiting() {
  constexpr int kAcceptsOfTurn = 16;  // then the connections have their turn
  for (int count = 0; count < kAcceptsOfTurn; ++count) {
    // Connections come in pairs, of which one has most of the work.
    const std::size_t shard = accepted_ / 2 % sharing_.count;
    Tcp::socket socket(shard == sharing_.number ? shared_.executor : sharing_.executor_of(shard));
    std::error_code error;
    acceptor_.accept_client(socket, error);
    if (error == asio::error::would_block || error == asio::error::connection_aborted) return true;
    if (error && !std::exchange(is_accept_failing_, true)) {
      shared_.sink.log(LogLevel::error, "cannot accept connections of other nodes: " + error.message());
    }
    if (error) return false;
    is_accept_failing_ = false;
    ++accepted_;
    shard == sharing_.number ? take(std::move(socket)) : sharing_.hand_over(shard, std::move(socket));
  }
  return true;
}

void Port::take(Tcp::socket socket) {
  const std::uint64_t number = last_number_ += sharing_.count;
  if (!make_room(number)) {
    std::error_code ignored;
    return log_refusal(socket.remote_endpoint(ignored), {}, kNoRoom);
  }
  const auto connection = std::make_shared<Connection>(shared_, *this, NodeId{}, number);
  incoming_.emplace(number, connection);
  connection->start(std::move(socket));
}

/// Makes room for one more connection, at the expense of one that has not said who it is. Returns false if there is
/// none.
bool Port::make_room(std::uint64_t number) {
  if (sharing_.visitors->add(number)) return true;
  const auto silent =
      std::find_if(incoming_.begin(), incoming_.end(), [](const auto& item) { return !item.second->is_open(); });
  if (silent == incoming_.end()) return false;
  silent->second->close();
  forget(silent->first);
  return sharing_.visitors->add(number);
}

void Port::forget(std::uint64_t number) {
  incoming_.erase(number);
  sharing_.visitors->remove(number);
}

void Port::on_open(Connection& connection) {
  const auto [is_admitted, other] = sharing_.visitors->identify(connection.number(), connection.peer(),
                                                                connection.incarnation(), connection.remote());
  if (!is_admitted) return connection.end({kNoRoom, true});
  const asio::ip::address address = connection.remote().address();
  std::erase_if(refusals_, [&](const auto& refusal) { return refusal.first == address; });
  if (other) log_second_disk(connection, *other);
  on_visit_(connection.peer());
}

/// A copy of a member may run elsewhere. The node ignores one of the two, and the user needs to find both. Says so for
/// the first connection of a disk only.
void Port::log_second_disk(const Connection& connection, const Tcp::endpoint& other) {
  // A shared endpoint has no disk. Its incarnation stands for its process.
  const char* const what = shared_.multiplexer == nullptr ? " and different disks" : "";
  shared_.sink.log(LogLevel::warning,
                   fmt::format("two nodes with the id {}{} are connected: one from {}, the other from {}. If both run, "
                               "stop one of them",
                               connection.peer().value, what, to_string(other), to_string(connection.remote())));
}

void Port::on_end(Connection& connection, const Problem& problem) {
  forget(connection.number());
  if (problem.is_refusal) log_refusal(connection.remote(), connection.peer(), problem.text);
}

/// `peer` is zero if the other end did not say who it is.
void Port::log_refusal(const Tcp::endpoint& remote, NodeId peer, const std::string& reason) {
  if (refusals_.size() >= kRefusalsMax || !refusals_.emplace(remote.address(), reason).second) return;
  const std::string name = peer == NodeId{} ? "" : fmt::format("node {} at ", peer.value);
  shared_.sink.log(LogLevel::warning,
                   fmt::format("refused a connection from {}{}: {}", name, to_string(remote), reason));
}

}  // namespace libraft::transport
