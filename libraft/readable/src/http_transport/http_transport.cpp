#include "http_transport/http_transport.hpp"

#include "base/peer_address.hpp"
#include "http/blocking.hpp"
#include "http/connection_limits.hpp"
#include "http_transport/wire_names.hpp"

#include <libraft/error.hpp>
#include <libraft/http/url.hpp>

#include <fmt/format.h>

#include <utility>

namespace libraft::http {
namespace {

/// At most two messages with entries are in flight to a peer. Meanwhile, new entries collect for the next message. JSON
/// escapes may turn a byte into six, and the result must fit into kBodyBytesMax.
constexpr TransportLimits kLimits{2u << 20, 2};
constexpr std::size_t kBodyBytesMax = 16u << 20;
constexpr std::size_t kLoggedBytesMax = 300;
/// Each message needs a thread until its reply, and each peer has only a few in flight.
constexpr std::size_t kReceivingMax = 256;

/// How long a request waits for the reply of this node. The peer must still be waiting then.
std::chrono::milliseconds patience_of(std::chrono::milliseconds timeout) {
  return timeout * 4 / 5;
}

/// Returns the name of a node for the log.
std::string shown(const NodeNames& names, NodeId id) {
  return names.card(id) ? names.display_name(id) : fmt::format("node {}", id.value);
}

}  // namespace

HttpTransport::HttpTransport(HttpOptions options, PeerTimeouts timeouts)
    : options_(std::move(options)),
      timeouts_(timeouts),
      names_(options_.names ? options_.names : std::make_shared<NodeNames>()) {
  if (options_.server != nullptr) add_routes(*options_.server);
}

HttpTransport::~HttpTransport() {
  stop();
}

TransportLimits HttpTransport::limits() const {
  return kLimits;
}

std::error_code HttpTransport::start(const Identity& self, MessageSink& sink) {
  {
    const std::lock_guard lock(mutex_);
    if (self_) return errc::invalid_argument;
    self_ = self;
  }
  gate_.open(sink);
  exchanges_.open();
  const std::error_code error = options_.server == nullptr ? listen() : std::error_code{};
  if (error) stop();
  return error;
}

std::error_code HttpTransport::listen() {
  std::string why;
  const auto url = parse_node_url("http://" + options_.listen, why);
  if (!url || (url->host != "localhost" && !is_ip_address(url->host))) {
    problem_ =
        fmt::format("`listen` is \"{}\". Set it to an address and a port, such as 10.0.0.1:7000", options_.listen);
    return errc::invalid_options;
  }
  HttpServerOptions port = http_transport_server(url->host, url->port);
  port.allow_insecure = options_.allow_insecure;
  server_ = std::make_unique<HttpServer>(std::move(port));
  add_routes(*server_);
  const std::error_code error = server_->start();
  if (error == errc::invalid_options) {
    problem_ = fmt::format(
        "`listen` is \"{}\", which other machines can reach. Use tcp_transport with TLS, or set `allow_insecure` if "
        "everyone in the network is trusted, or listen on 127.0.0.1",
        options_.listen);
  } else if (error) {
    problem_ = fmt::format("cannot listen on {}: {}", options_.listen, error.message());
  }
  return error;
}

void HttpTransport::add_routes(HttpServer& server) {
  for (const char* path : {"/raft/appendentries", "/raft/requestvote", "/raft/installsnapshot", "/raft/timeoutnow",
                           "/raft/readindex", "/raft/probe", "/raft/rpc"}) {
    server.route_with_priority(
        "POST", path, [this](const HttpRequest& request, const HttpAnswer& done) { done(receive_on_pool(request)); });
  }
}

/// Waits on a thread of the shared pool, so that the blocking handlers of clients cannot keep the peers out.
HttpReply HttpTransport::receive_on_pool(const HttpRequest& request) {
  const auto count_down = [](std::atomic<std::size_t>* count) { --*count; };
  const std::unique_ptr<std::atomic<std::size_t>, decltype(count_down)> counted(&receiving_, count_down);
  std::optional<HttpReply> reply;
  if (++receiving_ <= kReceivingMax) try_blocking([&] { reply = receive(request.path, request.body); });
  return reply ? *std::move(reply) : error_reply(503, "overloaded", "No thread is free for this message.");
}

void HttpTransport::stop() noexcept {
  {
    const std::lock_guard lock(mutex_);
    self_.reset();
  }
  exchanges_.close();
  gate_.close();
  senders_.clear();
  retired_.clear();
  server_.reset();
}

std::optional<Identity> HttpTransport::self() const {
  const std::lock_guard lock(mutex_);
  return self_;
}

// --- Sending ---------------------------------------------------------------------------------------------------------

void HttpTransport::set_peers(std::span<const Peer> peers) {
  const auto own = self();
  if (!own) return;
  Senders next;
  for (const Peer& peer : peers) {
    if (peer.id == own->node || next.contains(peer.id)) continue;
    if (auto sender = sender_to(peer)) next.emplace(peer.id, std::move(sender));
  }
  for (auto& [id, sender] : senders_) {
    if (!sender) continue;
    sender->retire();
    retired_.push_back(std::move(sender));
  }
  senders_ = std::move(next);
  std::erase_if(retired_, [](const auto& sender) { return sender->is_ended(); });
}

// Keeps the sender if the address is unchanged, and otherwise makes a new one. Returns null if the system has no more
// threads.
std::unique_ptr<PeerSender> HttpTransport::sender_to(const Peer& peer) {
  const std::string address(base::without_name(peer.address));
  const std::string url = address.find("://") != std::string::npos ? address : "http://" + address;
  const auto known = senders_.find(peer.id);
  if (known != senders_.end() && known->second && known->second->url() == url) return std::move(known->second);
  try {
    PeerSenderHost& host = *this;
    return std::make_unique<PeerSender>(peer.id, url, timeouts_, host);
  } catch (const std::exception& error) {
    gate_.log(LogLevel::error,
              fmt::format("cannot start the threads for messages to {}: {}", shown(*names_, peer.id), error.what()));
    return nullptr;
  }
}

std::map<NodeId, Failure> HttpTransport::link_errors() const {
  std::map<NodeId, Failure> errors;
  for (const auto& [id, sender] : senders_) {
    if (std::optional<Failure> error = sender->error()) errors.emplace(id, *std::move(error));
  }
  return errors;
}

void HttpTransport::send(std::span<Message> messages) {
  for (Message& message : messages) {
    if (!is_request(message.body)) {
      exchanges_.answer(std::move(message));
    } else if (const auto to = senders_.find(message.route.to); to != senders_.end()) {
      to->second->send(std::move(message));
    }
  }
}

std::optional<std::string> HttpTransport::write(const Message& message, std::uint64_t request_id) const {
  WireMessage wire;
  wire.message = message;
  wire.request_id = request_id;
  if (const auto own = names_->card(message.route.from)) {
    wire.display_name = own->display_name;
    wire.client_url = own->client_url;
  }
  // Heartbeats are frequent and small, so they introduce the other nodes.
  const auto* append = std::get_if<AppendEntries>(&message.body);
  if (append != nullptr && append->entries.empty()) {
    for (auto& [id, card] : names_->cards()) {
      if (id == message.route.from || id == message.route.to || card.client_url.empty()) continue;
      wire.introductions.push_back({wire_name(*names_, id), card.display_name, card.client_url});
    }
  }
  return write_message(wire, *names_);
}

std::optional<PeerSenderHost::Written> HttpTransport::write_request(const Message& request) {
  const std::uint64_t request_id = ++last_request_id_;
  auto body = write(request, request_id);
  if (!body) return std::nullopt;
  return Written{request_id, std::move(*body)};
}

bool HttpTransport::take_answer(const Message& request, std::uint64_t request_id, std::string_view body) {
  auto reply = read_reply(request.body, body);
  if (!reply) {
    not_answered(request.route.to, 200, reply.error().sentence);
    return false;
  }
  const Routing& asked = request.route;
  const Routing& route = reply->message.route;
  const bool belongs = reply->request_id == request_id && route.cluster == asked.cluster &&
                       route.group == asked.group && route.from == asked.to && route.to == asked.from;
  if (!belongs) {
    not_answered(request.route.to, 200, "the reply does not belong to this request");
    return false;
  }
  learn(*reply);
  gate_.receive(std::move(reply->message));
  return true;
}

void HttpTransport::learn(const WireMessage& wire) {
  const Routing& route = wire.message.route;
  names_->learn(route.from, wire.display_name, wire.client_url);
  log_second_disk(wire);
  for (const NodeCard& third : wire.introductions) {
    const NodeId id = id_on_wire(third.name);
    // Ignores outdated information about the sender and about this node.
    if (id != route.from && id != route.to) names_->learn(id, third.display_name, third.client_url);
  }
}

/// A copy of a member may run elsewhere. The node ignores one of the two, and the user needs to find both. If a disk
/// sends messages again after another one, both exist.
void HttpTransport::log_second_disk(const WireMessage& wire) {
  const Routing& route = wire.message.route;
  std::string other_url;
  {
    const std::lock_guard lock(mutex_);
    LastDisks& disks = last_disks_[route.from];
    if (disks.newest.incarnation == route.from_incarnation) return;
    const bool is_back = disks.before.incarnation == route.from_incarnation;
    disks.before = std::exchange(disks.newest, {route.from_incarnation, wire.client_url});
    // A node that has changed its incarnation may still have older messages in flight.
    const bool is_same_process = !wire.client_url.empty() && wire.client_url == disks.before.client_url;
    if (!is_back || is_same_process || std::exchange(disks.is_logged, true)) return;
    other_url = disks.before.client_url;
  }
  gate_.log(LogLevel::warning,
            fmt::format("two nodes with the name {} and different disks send messages: one is at {}, "
                        "the other at {}. Stop one of them",
                        names_->name(route.from), wire.client_url, other_url));
}

void HttpTransport::peer_changed(NodeId peer, PeerEvent event) {
  gate_.peer_changed(peer, event);
  if (event == PeerEvent::unreachable) {
    gate_.log(LogLevel::info, fmt::format("{} is unreachable", shown(*names_, peer)));
  } else if (event == PeerEvent::reachable) {
    gate_.log(LogLevel::info, fmt::format("{} is reachable again", shown(*names_, peer)));
    const std::lock_guard lock(mutex_);
    last_refusal_.erase(peer);
  }
}

void HttpTransport::not_answered(NodeId peer, int status, std::string_view body) {
  const std::string line = fmt::format("{} did not accept a message: HTTP status {}, {}", shown(*names_, peer), status,
                                       body.substr(0, kLoggedBytesMax));
  {
    const std::lock_guard lock(mutex_);
    if (std::exchange(last_refusal_[peer], line) == line) return;
  }
  gate_.log(LogLevel::warning, line);
}

// --- Receiving -------------------------------------------------------------------------------------------------------

std::optional<HttpReply> HttpTransport::refusal(const Identity& self, const WireMessage& request) {
  const Routing& route = request.message.route;
  if (route.cluster != self.cluster || route.group != self.group) {
    return error_reply(403, "wrong_cluster", "This node belongs to another cluster.");
  }
  // The node checks the incarnation, because it can change that while it runs.
  if (route.to != self.node) return error_reply(421, "wrong_receiver", "The message is for another node.");
  if (route.from == self.node) {
    return error_reply(409, "same_id", "The sender has the same name as this node. Each node needs its own name.");
  }
  return std::nullopt;
}

HttpReply HttpTransport::receive(std::string_view path, std::string_view body) {
  const auto own = self();
  if (!own) return error_reply(503, "not_running", "The node is not running.");
  // The tree of a body can be many times as large, so there is only one large tree at a time.
  constexpr std::size_t kLargeBodyBytes = 64u << 10;
  std::unique_lock parsing(parse_mutex_, std::defer_lock);
  if (body.size() > kLargeBodyBytes) parsing.lock();
  auto request = read_request(path, body);
  parsing = {};
  if (!request) return error_reply(400, request.error().word, request.error().sentence);
  if (auto refused = refusal(*own, *request)) return *refused;
  learn(*request);
  return answer(std::move(request->message), request->request_id);
}

HttpReply HttpTransport::answer(Message request, std::uint64_t request_id) {
  const bool is_bulk = has_bulk_timeout(lane_of(request));
  ExchangeTable::Exchange exchange(exchanges_);
  request.route.exchange = exchange.number();
  if (!gate_.receive(std::move(request))) return error_reply(503, "not_running", "The node is not running.");
  const auto reply = exchange.await(patience_of(is_bulk ? timeouts_.bulk : timeouts_.control));
  if (!reply) return error_reply(503, "timeout", "The node did not reply in time.");
  auto body = write(*reply, request_id);
  if (!body) return error_reply(500, "internal", "The reply cannot be written.");
  return json_reply(200, std::move(*body));
}

}  // namespace libraft::http

namespace libraft {

std::unique_ptr<Transport> http_transport(HttpOptions options) {
  return std::make_unique<http::HttpTransport>(std::move(options));
}

http::HttpServerOptions http_transport_server(std::string address, std::uint16_t port) {
  http::HttpServerOptions options;
  options.address = std::move(address);
  options.port = port;
  options.body_bytes_max = http::kBodyBytesMax;
  // The connection of a peer that carries entries may be unused for a long time.
  options.limits =
      std::make_shared<http::ConnectionLimits>(http::ConnectionLimits{.idle_timeout = std::chrono::seconds(60)});
  return options;
}

}  // namespace libraft
