#include <libraft/http/http_server.hpp>

#include "http/connection.hpp"
#include "http/handler_threads.hpp"
#include "http/origins.hpp"
#include "http/router.hpp"
#include "platform/acceptor.hpp"
#include "platform/condition.hpp"
#include "platform/fork.hpp"
#include "platform/loopback.hpp"
#include "platform/process.hpp"
#include "platform/processors.hpp"
#include "platform/sockets.hpp"
#include "threads/thread_pool.hpp"

#include <libraft/error.hpp>

#include <fmt/format.h>
#include <asio/post.hpp>

#include <algorithm>
#include <atomic>
#include <map>
#include <mutex>
#include <thread>
#include <utility>
#include <vector>

namespace libraft::http {
namespace {

using asio::ip::tcp;
using threads::ThreadPool;

// How long a stop waits until handlers have answered and clients have read the replies.
constexpr std::chrono::milliseconds kPatienceWithReaders{2500};
// The pause when the process has no descriptors left for another connection.
constexpr std::chrono::milliseconds kPauseAfterFailure{20};
// A client in the reserve keeps its place until this many newer ones wait there too.
constexpr std::size_t kReserveMax = 256;
// So that the work of open connections does not keep new ones in the queue of the system.
constexpr int kAcceptsOfTurn = 16;
// How many large bodies are read or written at the same time. Each takes a thread, and a multiple of its size.
constexpr std::size_t kLargeBodiesMax = 4;

struct Places {
  std::size_t regular = 0;
  std::size_t reserve = 0;
};

/// Connections may use at most half of the descriptors of the process, because the node needs some for its files.
Places places_of(const HttpServerOptions& options) {
  constexpr std::size_t kReserved = 256;
  const std::size_t descriptors =
      platform::raise_usable_descriptors(2 * (options.connections_max + kReserveMax) + kReserved);
  const std::size_t spare = descriptors > 2 * kReserved ? (descriptors - kReserved) / 2 : kReserved / 2;
  const std::size_t reserve = std::min<std::size_t>(kReserveMax, spare / 4);
  return {std::min<std::size_t>(options.connections_max, spare - reserve), reserve};
}

std::vector<ConnectionHost::Strand> strands_on(ThreadPool& pool, std::size_t count) {
  std::vector<ConnectionHost::Strand> strands;
  strands.reserve(count);
  while (strands.size() < count) strands.emplace_back(pool.executor());
  return strands;
}

/// A server that listens. Its destructor waits for the handlers that are at work.
///
/// Invariant: everything on the threads that uses this object has a copy of `in_use_`.
class Listener final : public ConnectionHost {
 public:
  /// `tls` is null for a server without TLS.
  Listener(const HttpServerOptions& options, const Router& router, std::unique_ptr<TlsAcceptor> tls)
      : options_(options), router_(router), tls_(std::move(tls)), places_(places_of(options)) {}
  Listener(const Listener&) = delete;
  Listener& operator=(const Listener&) = delete;
  ~Listener() override;

  [[nodiscard]] std::error_code listen(const asio::ip::address& address);
  [[nodiscard]] std::uint16_t port() const {
    std::error_code ignored;
    return acceptor_.local_endpoint(ignored).port();
  }

 private:
  struct Open {
    std::weak_ptr<Connection> connection;
    bool has_priority = false;
  };
  /// By number, so the oldest comes first.
  using Connections = std::map<std::uint64_t, Open>;

  void accept(const std::shared_ptr<void>& in_use);
  [[nodiscard]] bool accept_waiting(const std::shared_ptr<void>& in_use);
  void on_accepted(const std::shared_ptr<Connection>& connection);
  [[nodiscard]] std::shared_ptr<Connection> make_room_in_reserve();
  void for_each(const Connections& connections, void (Connection::*call)());
  void on_unused();
  [[nodiscard]] bool is_ending() const {
    const std::lock_guard lock(mutex_);
    return is_ending_;
  }

  [[nodiscard]] const HttpServerOptions& options() const override { return options_; }
  [[nodiscard]] bool is_crowded() const override;
  [[nodiscard]] ByteBudget& bodies() override { return bodies_; }
  [[nodiscard]] ByteBudget& replies() override { return replies_; }
  [[nodiscard]] const Strand& large_bodies() override { return large_bodies_[large_count_++ % large_bodies_.size()]; }
  [[nodiscard]] bool has_priority(const HttpHead& head) const override { return router_.has_priority(head); }
  void handle(const HttpHead& head, std::string_view body, bool is_local, HttpAnswer answer) override;
  void on_priority(std::uint64_t connection) override;
  void on_ended(std::uint64_t connection) override;

  const std::shared_ptr<ThreadPool> pool_ = ThreadPool::shared();  // first, because all else uses it
  const HttpServerOptions& options_;
  const Router& router_;
  const std::unique_ptr<TlsAcceptor> tls_;  // used on the strand of `acceptor_`
  const Places places_;
  ByteBudget bodies_{options_.bodies_bytes_max};
  ByteBudget replies_{options_.replies_bytes_max};
  const std::vector<Strand> large_bodies_ =
      strands_on(*pool_, std::min(platform::usable_processors(), kLargeBodiesMax));
  std::atomic<std::size_t> large_count_{0};
  platform::Acceptor acceptor_{asio::make_strand(pool_->executor())};
  asio::steady_timer accept_again_{acceptor_.get_executor()};
  std::uint64_t last_number_ = 0;  // of a connection; used on the strand of `acceptor_`

  mutable std::mutex mutex_;
  // By mutex_:
  platform::Condition ended_;
  Connections regular_;
  Connections reserve_;
  bool is_ending_ = false;
  bool is_unused_ = false;

  std::shared_ptr<void> in_use_{this, [this](void*) { on_unused(); }};
};

std::error_code Listener::listen(const asio::ip::address& address) {
  std::error_code error;
  const tcp::endpoint endpoint(address, options_.port);
  acceptor_.open(endpoint.protocol(), error);
  if (!error) platform::keep_from_children(acceptor_.native_handle());
  if (!error) platform::allow_rebinding(acceptor_.native_handle());
  if (!error) acceptor_.bind(endpoint, error);
  // If many clients connect at once and the queue is full, each client waits a second before it retries.
  if (!error) acceptor_.listen(asio::socket_base::max_listen_connections, error);
  if (!error) acceptor_.non_blocking(true, error);
  if (error) return platform::socket_error(error);
  pool_->watch(acceptor_.native_handle());
  asio::post(acceptor_.get_executor(), [this, in_use = in_use_] { accept(in_use); });
  return {};
}

Listener::~Listener() {
  const ThreadPool::Blocking blocking;
  {
    const std::lock_guard lock(mutex_);
    is_ending_ = true;
  }
  for (const Connections* each : {&regular_, &reserve_}) for_each(*each, &Connection::close_soon);
  pool_->schedule(acceptor_.get_executor(), [this, in_use = in_use_] {
    acceptor_.stop_listening();  // so that new clients look elsewhere at once
    accept_again_.cancel();
  });
  in_use_.reset();
  std::unique_lock lock(mutex_);
  if (ended_.timed_wait(lock, kPatienceWithReaders, [this] { return is_unused_; })) return;
  lock.unlock();
  for (const Connections* each : {&regular_, &reserve_}) for_each(*each, &Connection::close);
  lock.lock();
  ended_.wait(lock, [this] { return is_unused_; });
}

/// Calls each connection without the lock, because the last owner of a connection takes that.
void Listener::for_each(const Connections& connections, void (Connection::*call)()) {
  for (std::uint64_t number = 0;;) {
    std::shared_ptr<Connection> connection;
    {
      const std::lock_guard lock(mutex_);
      const auto next = connections.upper_bound(number);
      if (next == connections.end()) return;
      number = next->first;
      connection = next->second.connection.lock();
    }
    if (connection) (*connection.*call)();
  }
}

void Listener::on_unused() {
  const std::lock_guard lock(mutex_);
  is_unused_ = true;
  ended_.notify_one();  // under the lock, because the waiting thread then destroys this object
}

/// Accepts the clients that wait, and arranges for its next call.
void Listener::accept(const std::shared_ptr<void>& in_use) {
  if (is_ending()) return;
  const auto again = [this, in_use](std::error_code) { accept(in_use); };
  if (accept_waiting(in_use)) return acceptor_.async_wait_for_client(again);
  accept_again_.expires_after(kPauseAfterFailure);
  accept_again_.async_wait(again);
}

/// Returns false if the process lacks descriptors, or a connection cannot be set up.
bool Listener::accept_waiting(const std::shared_ptr<void>& in_use) {
  try {
    for (int count = 0; count < kAcceptsOfTurn; ++count) {
      const auto connection = std::make_shared<Connection>(*this, *pool_, in_use, ++last_number_);
      std::error_code error;
      acceptor_.accept_client(connection->socket(), error);
      if (error) return error == asio::error::would_block || error == asio::error::connection_aborted;
      on_accepted(connection);
    }
    return true;
  } catch (const std::exception&) {
    return false;
  }
}

void Listener::on_accepted(const std::shared_ptr<Connection>& connection) {
  platform::keep_from_children(connection->socket().native_handle());
  auto session = tls_ ? tls_->session_on(connection->socket()) : nullptr;
  bool has_room = false;
  std::shared_ptr<Connection> evicted;
  {
    const std::lock_guard lock(mutex_);
    if (is_ending_) return;
    has_room = regular_.size() < places_.regular;
    (has_room ? regular_ : reserve_).emplace(connection->number(), Open{connection});
    evicted = make_room_in_reserve();
  }
  if (evicted) evicted->evict();
  connection->start(std::move(session), has_room ? Connection::Place::regular : Connection::Place::reserve);
}

/// If the reserve has one connection too many, takes out the oldest one, and returns it. A request with priority goes
/// only if all others have priority too. Call it with the lock.
std::shared_ptr<Connection> Listener::make_room_in_reserve() {
  if (reserve_.size() <= places_.reserve) return nullptr;
  const auto newest = std::prev(reserve_.end());
  auto oldest = std::find_if(reserve_.begin(), newest, [](const auto& open) { return !open.second.has_priority; });
  if (oldest == newest) oldest = reserve_.begin();
  return reserve_.extract(oldest).mapped().connection.lock();
}

/// With TLS, a browser has checked the name of the server. Its changes have an Origin, which the connection has
/// checked.
void Listener::handle(const HttpHead& head, std::string_view body, bool is_local, HttpAnswer answer) {
  const std::string name = name_in_host(head.host);
  if (!tls_ && is_foreign_name(name, options_.allowed_origins) && router_.may_leak(head, name)) {
    return answer(error_reply(403, "unknown_host",
                              "This server does not know the name in the header Host, which may belong to another "
                              "site. Use its IP address, or add that name to its allowed origins."));
  }
  router_.handle(head, body, is_local, is_origin_known(head, options_.allowed_origins), std::move(answer));
}

bool Listener::is_crowded() const {
  const std::lock_guard lock(mutex_);
  return regular_.size() > places_.regular / 2;
}

void Listener::on_priority(std::uint64_t connection) {
  const std::lock_guard lock(mutex_);
  if (const auto open = reserve_.find(connection); open != reserve_.end()) open->second.has_priority = true;
}

void Listener::on_ended(std::uint64_t connection) {
  const std::lock_guard lock(mutex_);
  regular_.erase(connection);
  reserve_.erase(connection);
}

}  // namespace

class HttpServer::Impl {
 public:
  explicit Impl(HttpServerOptions given) : options(std::move(given)) {}

  const HttpServerOptions options;
  Router router;
  HandlerThreads threads{options.threads_max, [](std::function<void()> work) { return std::thread(std::move(work)); }};
  std::unique_ptr<Listener> listener;  // while the server runs
  std::string problem;                 // why start() failed
  platform::ForkGuard fork;
};

HttpServer::HttpServer(HttpServerOptions options) : impl_(std::make_unique<Impl>(std::move(options))) {}
HttpServer::~HttpServer() {
  if (impl_ && impl_->fork.is_inherited()) static_cast<void>(impl_.release());
}

void HttpServer::route(std::string method, std::string path, HttpHandler handler) {
  impl_->router.add(std::move(method), std::move(path), {std::move(handler)});
}

void HttpServer::route_with_priority(std::string method, std::string path, HttpHandler handler) {
  impl_->router.add(std::move(method), std::move(path), {.handler = std::move(handler), .has_priority = true});
}

void HttpServer::route(std::string method, std::string path, BlockingHttpHandler handler) {
  route(std::move(method), std::move(path),
        [impl = impl_.get(), handler = std::move(handler)](const HttpRequest& request, const HttpAnswer& answer) {
          // The connection keeps what the request refers to until it has the answer.
          if (impl->threads.try_run({[&handler, request] { return handler(request); }, answer})) return;
          answer(error_reply(503, "overloaded", "Too many requests are being served. Retry later."));
        });
}

void HttpServer::allow_read_only(std::string method, std::string path) {
  impl_->router.allow_read_only(std::move(method), std::move(path));
}

void HttpServer::set_own_names(std::function<bool(std::string_view)> is_own) {
  impl_->router.set_own_names(std::move(is_own));
}

std::error_code HttpServer::start() {
  impl_->problem.clear();
  const HttpServerOptions& options = impl_->options;
  std::error_code error;
  const auto address = asio::ip::make_address(options.address == "localhost" ? "127.0.0.1" : options.address, error);
  if (error) return std::make_error_code(std::errc::invalid_argument);
  if (!platform::is_loopback(address) && !options.tls && !options.allow_insecure) {
    impl_->problem = fmt::format(
        "other machines can reach {}, and there is no TLS. Set `tls`, or `allow_insecure` if everyone in the network "
        "is trusted, or listen on 127.0.0.1",
        options.address);
    return errc::invalid_options;
  }
  std::unique_ptr<Listener> listener;
  try {
    auto tls = options.tls ? tls_acceptor(options) : nullptr;
    if (!tls) {
      impl_->problem = tls.error().reason;
      return tls.error().error;
    }
    listener = std::make_unique<Listener>(options, impl_->router, *std::move(tls));
  } catch (const std::system_error& thrown) {  // the system has no more threads
    return thrown.code();
  }
  error = listener->listen(address);
  if (error) return error;
  impl_->listener = std::move(listener);
  impl_->fork = {};  // a daemon may have made the server before it forked
  return {};
}

std::string HttpServer::error_detail() const {
  return impl_->problem;
}

std::uint16_t HttpServer::port() const {
  return impl_->listener ? impl_->listener->port() : std::uint16_t{0};
}

void HttpServer::stop() noexcept {
  if (!impl_->fork.is_inherited()) impl_->listener.reset();
}

}  // namespace libraft::http
