// The threads and connections that send requests to a peer.
#pragma once

#include "http_transport/peer_queue.hpp"

#include <libraft/message.hpp>
#include <libraft/transport.hpp>

#include <chrono>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace libraft::http {

/// The functions that a PeerSender calls, from its own threads.
struct PeerSenderHost {
  /// The id and the body of a request.
  struct Written {
    std::uint64_t request_id = 0;
    std::string body;
  };
  /// Returns nullopt if the request cannot be written.
  [[nodiscard]] virtual std::optional<Written> write_request(const Message& request) = 0;
  /// Handles the answer to a request. Returns false if it is not the reply to this request.
  [[nodiscard]] virtual bool take_answer(const Message& request, std::uint64_t request_id, std::string_view body) = 0;
  virtual void peer_changed(NodeId peer, PeerEvent event) = 0;
  /// Logs that the peer answered a request with an error.
  virtual void not_answered(NodeId peer, int status, std::string_view body) = 0;

 protected:
  ~PeerSenderHost() = default;
};

struct PeerTimeouts {
  std::chrono::milliseconds connect{500};
  std::chrono::milliseconds control{1500};  ///< for the answer to a request without has_bulk_timeout()
  std::chrono::milliseconds bulk{5000};
};

/// Sends requests to a peer. Each thread keeps its own connection. The lanes for control and notes have two threads.
/// The others have one, which keeps messages in order.
///
/// A peer becomes unreachable when a request does not get through, and reachable again with the next reply.
class PeerSender {
 public:
  /// `url` is http://host:port. A peer with an invalid URL is never reached. `host` must outlive this object.
  PeerSender(NodeId peer, std::string url, PeerTimeouts timeouts, PeerSenderHost& host);
  ~PeerSender();  ///< stops and waits
  PeerSender(const PeerSender&) = delete;
  PeerSender& operator=(const PeerSender&) = delete;

  [[nodiscard]] const std::string& url() const { return url_; }

  /// Queues a request. Never blocks. Reports dropped messages to the host.
  void send(Message request);
  /// Accepts no more requests, and ends the threads after the requests in flight. Never blocks.
  void retire() noexcept;
  [[nodiscard]] bool is_ended() const noexcept;
  /// Returns why requests have failed since the last reply, or nullopt.
  [[nodiscard]] std::optional<Failure> error() const;

 private:
  class Worker;

  [[nodiscard]] PeerQueue& queue(Lane lane);
  void experience(bool reached);
  void set_error(std::optional<Failure> error);

  const NodeId peer_;
  const std::string url_;
  PeerSenderHost& host_;
  std::mutex experience_mutex_;  // held during the call of the host, so that changes are reported in order
  bool is_reachable_ = true;     // guarded by experience_mutex_
  mutable std::mutex error_mutex_;
  std::optional<Failure> error_;  // guarded by error_mutex_
  PeerQueue control_{Lane::control, {}};
  PeerQueue reads_{Lane::reads, {}};
  PeerQueue bulk_{Lane::bulk, {}};
  PeerQueue notes_{Lane::notes, {}};
  std::vector<std::unique_ptr<Worker>> workers_;  // destroyed before the queues
};

}  // namespace libraft::http
