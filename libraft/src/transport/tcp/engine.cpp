#include "transport/tcp/engine.hpp"

#include "transport/tcp/tls.hpp"

#include <libraft/error.hpp>

#include <fmt/format.h>
#include <asio/strand.hpp>

namespace libraft::transport {

std::string problem_of(const TcpOptions& options) {
  constexpr std::size_t kMessageBytesMax = 1u << 30;  // the length of a frame has 32 bits
  if (options.greeting.size() > kGreetingBytesMax) {
    return fmt::format("`greeting` has {} bytes. It may have {}", options.greeting.size(), kGreetingBytesMax);
  }
  if (options.silence_max < std::chrono::milliseconds(1)) return "`silence_max` must be at least 1 ms";
  if (options.message_bytes_max == 0 || options.message_bytes_max > kMessageBytesMax) {
    return "`message_bytes_max` must be at least 1 and at most 1 GiB";
  }
  if (options.incoming_connections_max == 0) return "`incoming_connections_max` must be at least 1";
  return {};
}

Engine::Engine(const Identity& self, const TcpOptions& options, MessageSink& sink)
    : shared_{*pool_, asio::make_strand(pool_->executor()), self, options, sink, {}, {}} {}

Engine::Engine(std::shared_ptr<threads::ThreadPool> pool, const asio::any_io_executor& strand, const Identity& self,
               const TcpOptions& options, MessageSink& sink)
    : pool_(std::move(pool)), shared_{*pool_, strand, self, options, sink, {}, {}} {}

Expected<> Engine::open(Port& port) {
  const threads::ThreadPool::Blocking blocking;  // on files and names
  auto streams = shared_.options.tls ? tls_streams(shared_.options, shared_.self.node, shared_.sink) : plain_streams();
  if (!streams) return std::unexpected(std::move(streams).error());
  shared_.streams = *std::move(streams);
  return port.listen().transform([this] { begin_use(); });
}

void Engine::open_beside(const Engine& other) {
  shared_.streams = other.shared_.streams;
  shared_.link_errors = other.shared_.link_errors;
  begin_use();
}

void Engine::begin_use() {
  shared_.in_use = std::shared_ptr<void>(this, [this](void*) { on_unused(); });
}

void Engine::accept(Port& port) {
  const threads::ThreadPool::Blocking blocking;  // so that nothing is deferred for which stop() would wait
  pool_->schedule(shared_.executor, [&port] {
    port.accept();
    port.tend();
  });
}

void Engine::stop(const std::function<void()>& close) {
  if (!shared_.in_use) return;
  const threads::ThreadPool::Blocking blocking;
  pool_->schedule(shared_.executor, [this, &close] {
    close();
    shared_.in_use.reset();
  });
  std::unique_lock lock(mutex_);
  ended_.wait(lock, [this] { return has_ended_; });
}

void Engine::on_unused() {
  const std::lock_guard lock(mutex_);
  has_ended_ = true;
  ended_.notify_one();  // under the lock, because the waiting thread then destroys this object
}

}  // namespace libraft::transport
