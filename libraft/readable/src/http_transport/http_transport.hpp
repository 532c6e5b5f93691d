// The transport of http_transport(), which <libraft/transport/http_transport.hpp> describes.
#pragma once

#include "http_transport/exchange_table.hpp"
#include "http_transport/message_json.hpp"
#include "http_transport/peer_sender.hpp"
#include "http_transport/sink_gate.hpp"

#include <libraft/http/http_server.hpp>
#include <libraft/http/node_names.hpp>
#include <libraft/transport.hpp>
#include <libraft/transport/http_transport.hpp>

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace libraft::http {

/// The thread that handles an HTTP request passes it to the node and waits for the reply.
///
/// Invariant: self_ is set exactly while the transport is started. Otherwise it answers each request with 503.
class HttpTransport final : public Transport, private PeerSenderHost {
 public:
  explicit HttpTransport(HttpOptions options, PeerTimeouts timeouts = {});
  ~HttpTransport() override;

  // Transport
  [[nodiscard]] TransportLimits limits() const override;
  [[nodiscard]] std::error_code start(const Identity& self, MessageSink& sink) override;
  void set_peers(std::span<const Peer> peers) override;
  void send(std::span<Message> messages) override;
  void stop() noexcept override;
  [[nodiscard]] std::string error_detail() const override { return problem_; }
  [[nodiscard]] std::uint32_t newest_cluster_version() const override { return kNewestClusterVersion; }
  [[nodiscard]] std::map<NodeId, Failure> link_errors() const override;

  /// Handles a request of another node. Answers 200 with the reply, 4xx for a request that this node must not handle
  /// (it changes nothing), or 503 if there is no reply in time. Thread-safe.
  [[nodiscard]] HttpReply receive(std::string_view path, std::string_view body);

 private:
  // PeerSenderHost
  [[nodiscard]] std::optional<Written> write_request(const Message& request) override;
  [[nodiscard]] bool take_answer(const Message& request, std::uint64_t request_id, std::string_view body) override;
  void peer_changed(NodeId peer, PeerEvent event) override;
  void not_answered(NodeId peer, int status, std::string_view body) override;

  /// The last two disks with which a peer has sent messages, and where its clients reach them.
  struct LastDisks {
    struct Disk {
      Incarnation incarnation;
      std::string client_url;
    };
    Disk newest;
    Disk before;
    bool is_logged = false;
  };

  using Senders = std::map<NodeId, std::unique_ptr<PeerSender>>;

  [[nodiscard]] std::error_code listen();
  void add_routes(HttpServer& server);
  [[nodiscard]] HttpReply receive_on_pool(const HttpRequest& request);
  [[nodiscard]] std::unique_ptr<PeerSender> sender_to(const Peer& peer);
  [[nodiscard]] static std::optional<HttpReply> refusal(const Identity& self, const WireMessage& request);
  [[nodiscard]] HttpReply answer(Message request, std::uint64_t request_id);
  [[nodiscard]] std::optional<Identity> self() const;
  [[nodiscard]] std::optional<std::string> write(const Message& message, std::uint64_t request_id) const;
  void learn(const WireMessage& wire);
  void log_second_disk(const WireMessage& wire);

  const HttpOptions options_;
  const PeerTimeouts timeouts_;
  const std::shared_ptr<NodeNames> names_;
  SinkGate gate_;
  ExchangeTable exchanges_;
  std::atomic<std::uint64_t> last_request_id_ = 0;
  std::atomic<std::size_t> receiving_ = 0;  // calls of receive_on_pool()
  std::mutex parse_mutex_;
  mutable std::mutex mutex_;
  std::optional<Identity> self_;                // guarded by mutex_
  std::map<NodeId, std::string> last_refusal_;  // guarded by mutex_; prevents repeated log lines
  std::map<NodeId, LastDisks> last_disks_;      // guarded by mutex_
  // Used on the protocol lane only:
  Senders senders_;
  std::vector<std::unique_ptr<PeerSender>> retired_;
  std::unique_ptr<HttpServer> server_;  // for HttpOptions::listen
  std::string problem_;                 // why start() failed
};

}  // namespace libraft::http
