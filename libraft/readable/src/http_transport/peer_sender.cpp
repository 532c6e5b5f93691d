#include "http_transport/peer_sender.hpp"

#include "http_transport/message_json.hpp"
#include "platform/condition.hpp"
#include "platform/http_client.hpp"
#include "platform/signals.hpp"

#include <libraft/http/json.hpp>
#include <libraft/http/url.hpp>

#include <algorithm>
#include <atomic>
#include <mutex>
#include <thread>
#include <utility>

namespace libraft::http {
namespace {

using Clock = std::chrono::steady_clock;

// Two, so that a vote that waits for the disk of the peer does not delay heartbeats.
constexpr int kControlWorkers = 2;
// Two, so that a note that waits for the disk of the peer does not delay the others.
constexpr int kNoteWorkers = 2;
// Enough for the largest note in base64.
constexpr std::size_t kAnswerBytesMax = 4u << 20;
// A longer answer is no refusal of a node.
constexpr std::size_t kRefusalBytesMax = 1024;
// How often the destructor interrupts a request. A new request may begin just after an interruption.
constexpr std::chrono::milliseconds kInterruptInterval{20};

// By default, nodes listen on 127.0.0.1, but "localhost" would first try ::1.
std::string host_to_connect(const NodeUrl& url) {
  return url.host == "localhost" ? "127.0.0.1" : url.host;
}

// The client does not keep the error of the system.
const char* words_for(httplib::Error error) {
  if (error == httplib::Error::Connection) return "the connection is refused, or the host is unknown";
  if (error == httplib::Error::ConnectionTimeout) return "the connection times out";
  return "the request gets no answer";
}

}  // namespace

/// A thread that sends the messages of a lane over its own connection.
class PeerSender::Worker {
 public:
  Worker(PeerSender& owner, Lane lane, PeerQueue& queue, const PeerTimeouts& timeouts)
      : owner_(owner),
        lane_(lane),
        queue_(queue),
        answer_timeout_(has_bulk_timeout(lane) ? timeouts.bulk : timeouts.control) {
    std::string why;
    if (const auto url = parse_node_url(owner.url_, why)) {
      authority_ = url->authority();
      client_.emplace(host_to_connect(*url), url->port);
      client_->set_tcp_nodelay(true);
      client_->set_keep_alive(true);
      client_->set_decompress(false);
      client_->set_connection_timeout(timeouts.connect);
      client_->set_read_timeout(answer_timeout_);
      client_->set_write_timeout(answer_timeout_);
    }
    thread_ = std::thread([this] { run(); });
  }

  ~Worker() {
    queue_.close();
    is_stopping_ = true;
    for (std::unique_lock lock(mutex_); !is_ended_;) {
      lock.unlock();
      if (client_) client_->stop();
      lock.lock();
      ended_.timed_wait(lock, kInterruptInterval, [this] { return is_ended_.load(); });
    }
    thread_.join();
  }

  [[nodiscard]] bool is_ended() const noexcept { return is_ended_; }

 private:
  void run() {
    const platform::PipeGuard guard;
    bool is_writable = false;
    while (const auto request = queue_.pop(is_writable)) {
      if (is_writable) owner_.host_.peer_changed(owner_.peer_, PeerEvent::writable);
      const bool is_answered = carry(*request);
      if (!is_answered && lane_ == Lane::bulk) {
        owner_.host_.peer_changed(owner_.peer_, PeerEvent::dropped);
      }
    }
    const std::lock_guard lock(mutex_);
    is_ended_ = true;
    ended_.notify_all();
  }

  // Returns true if the reply arrived.
  bool carry(const Message& request) {
    const auto written = owner_.host_.write_request(request);
    if (!written) return false;
    httplib::Response answer;
    const bool reached = post(path_of(request.body), written->body, answer);
    if (!reached || answer.status != 200) {
      // An error does not make the peer reachable, because nodes that start or stop also answer with errors.
      if (!reached || answer.status != 503 || lane_ == Lane::control) owner_.set_error(failure_of(reached, answer));
      if (!reached) owner_.experience(false);
      // A leader that steps down never replies to a ReadIndex, and a node may drop an RPC. So these are no problem to
      // log.
      if (reached && lane_ != Lane::reads && lane_ != Lane::notes)
        owner_.host_.not_answered(owner_.peer_, answer.status, answer.body);
      return false;
    }
    if (!owner_.host_.take_answer(request, written->request_id, answer.body)) return false;
    owner_.set_error(std::nullopt);
    owner_.experience(true);
    return true;
  }

  [[nodiscard]] Failure failure_of(bool reached, const httplib::Response& answer) const {
    if (!reached) return {errc::io_error, owner_.url_ + ": " + words_for(error_)};
    std::string ignored;
    const auto body = json::parse(std::string_view(answer.body).substr(0, kRefusalBytesMax), ignored);
    const std::string* const word = body ? body->find_string("error") : nullptr;
    const bool is_other =
        word != nullptr && (*word == "wrong_cluster" || *word == "wrong_receiver" || *word == "same_id");
    return {is_other ? errc::identity_mismatch : errc::io_error,
            owner_.url_ + ": HTTP status " + std::to_string(answer.status) + (word != nullptr ? ", " + *word : "")};
  }

  bool post(std::string_view path, const std::string& body, httplib::Response& answer) {
    if (!client_) return false;
    const bool was_open = client_->is_socket_open() != 0;
    const Clock::time_point begin = Clock::now();
    if (post_once(path, body, answer)) return true;
    // The peer may just have closed an idle connection. Requests are idempotent, so one retry is safe.
    const bool may_be_closed = was_open && Clock::now() - begin < answer_timeout_ / 2;
    return may_be_closed && !is_stopping_ && post_once(path, body, answer);
  }

  bool post_once(std::string_view path, const std::string& body, httplib::Response& answer) {
    httplib::Request request;
    request.method = "POST";
    request.path = path;
    request.headers = {{"Host", authority_}, {"Content-Type", "application/json"}};
    request.body = body;
    std::string received;
    request.content_receiver = [&received](const char* bytes, std::size_t count, std::uint64_t, std::uint64_t) {
      if (received.size() + count > kAnswerBytesMax) return false;
      received.append(bytes, count);
      return true;
    };
    error_ = httplib::Error::Success;
    answer = httplib::Response();
    if (!client_->send(request, answer, error_)) return false;
    answer.body = std::move(received);
    return true;
  }

  PeerSender& owner_;
  const Lane lane_;
  PeerQueue& queue_;
  const std::chrono::milliseconds answer_timeout_;
  std::string authority_;                              // host:port from the URL
  std::optional<httplib::Client> client_;              // nullopt if the URL is invalid
  httplib::Error error_ = httplib::Error::Connection;  // of the last request
  std::mutex mutex_;
  platform::Condition ended_;
  std::atomic<bool> is_ended_ = false;  // changed under mutex_
  std::atomic<bool> is_stopping_ = false;
  std::thread thread_;
};

PeerSender::PeerSender(NodeId peer, std::string url, PeerTimeouts timeouts, PeerSenderHost& host)
    : peer_(peer), url_(std::move(url)), host_(host) {
  const auto add_worker = [&](Lane lane) {
    workers_.push_back(std::make_unique<Worker>(*this, lane, queue(lane), timeouts));
  };
  for (int i = 0; i < kControlWorkers; ++i) add_worker(Lane::control);
  add_worker(Lane::reads);
  add_worker(Lane::bulk);
  for (int i = 0; i < kNoteWorkers; ++i) add_worker(Lane::notes);
}

PeerSender::~PeerSender() {
  retire();
}

PeerQueue& PeerSender::queue(Lane lane) {
  switch (lane) {
    case Lane::control:
      return control_;
    case Lane::reads:
      return reads_;
    case Lane::notes:
      return notes_;
    case Lane::bulk:
      break;
  }
  return bulk_;
}

void PeerSender::send(Message request) {
  PeerQueue& lane = queue(lane_of(request));
  const PeerQueue::Pushed pushed = lane.push(std::move(request));
  if (pushed.dropped) host_.peer_changed(peer_, PeerEvent::dropped);
  if (pushed.saturated) host_.peer_changed(peer_, PeerEvent::saturated);
}

void PeerSender::retire() noexcept {
  for (const Lane lane : {Lane::control, Lane::reads, Lane::bulk, Lane::notes}) queue(lane).close();
}

bool PeerSender::is_ended() const noexcept {
  return std::all_of(workers_.begin(), workers_.end(), [](const auto& worker) { return worker->is_ended(); });
}

std::optional<Failure> PeerSender::error() const {
  const std::lock_guard lock(error_mutex_);
  return error_;
}

void PeerSender::set_error(std::optional<Failure> error) {
  const std::lock_guard lock(error_mutex_);
  error_ = std::move(error);
}

void PeerSender::experience(bool reached) {
  const std::lock_guard lock(experience_mutex_);
  if (std::exchange(is_reachable_, reached) == reached) return;
  host_.peer_changed(peer_, reached ? PeerEvent::reachable : PeerEvent::unreachable);
}

}  // namespace libraft::http
