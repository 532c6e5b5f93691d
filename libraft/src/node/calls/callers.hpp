// Callers: those who wait for the calls of a node or a router. All rules are in Calls.
#pragma once

#include "node/calls/calls.hpp"
#include "node/request.hpp"

#include <libraft/export.hpp>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

namespace libraft::node {

/// The inside of an OrderedClient. It only bounds the calls, and passes them on. Thread-safe. Its calls keep it alive.
class LIBRAFT_EXPORT ClientHandle : public std::enable_shared_from_this<ClientHandle> {
 public:
  /// Brings each request to the Callers of a node or a router, in order, also a refused one.
  using Target = std::function<void(CallRequest&&)>;

  ClientHandle(Target target, GroupId group, Duration timeout)
      : target_(std::move(target)), group_(group), timeout_(timeout) {}

  void submit(Bytes command, Completion<Applied> done);
  void query(std::string request, ReadOptions options, Completion<Applied> done);
  /// No further call follows. The session is released after the open ones.
  void close() { target_({.client = shared_from_this()}); }
  [[nodiscard]] bool has_ended() const { return has_ended_; }

 private:
  friend class Callers;

  void send(Call&& call, Completion<Applied> done);

  const Target target_;
  const GroupId group_;
  const Duration timeout_;
  std::atomic<std::size_t> calls_ = 0;  // that are open
  std::atomic<std::size_t> bytes_ = 0;
  std::atomic<bool> has_ended_ = false;
  std::uint64_t key_ = 0;  // in the Calls, from the first call on; protocol lane only
};

/// Protocol lane only, except reserve().
class LIBRAFT_EXPORT Callers {
 public:
  explicit Callers(const Calls::Setup& setup) : calls_(setup) {}

  /// Counts `bytes` until the call ends, or returns false if they do not fit. An ordered client has its own bounds.
  [[nodiscard]] bool reserve(CallRequest& request, std::size_t bytes, std::size_t bytes_max);
  /// See Calls::add(). Returns null if the request only closes its client.
  Calls::Open* take(CallRequest&& request, std::error_code refusal, bool is_counted);
  /// Ends the calls that are cancelled, after `on_dropped` has seen them. A command may go on until `commands_until`,
  /// so that a cluster that works still executes it. It stays if a later call of its ordered client depends on it.
  void drop_cancelled(TimePoint commands_until, const std::function<void(Calls::Open&)>& on_dropped = {});
  /// Completes the calls that have ended.
  void answer();
  void end_all(std::error_code error) {
    calls_.end_all(error);
    answer();
  }

  [[nodiscard]] Calls& calls() { return calls_; }
  [[nodiscard]] const Calls& calls() const { return calls_; }
  /// Returns the number of the open calls that take() was told to count.
  [[nodiscard]] std::size_t counted() const { return counted_; }

 private:
  struct Waiter {
    Completion<Applied> done;  ///< empty for a release
    std::shared_ptr<ClientHandle> client;
    Charge charge;
    std::size_t bytes = 0;
    bool is_counted = false;
  };

  Calls calls_;
  std::vector<Waiter> waiters_;  // by Calls::Open::slot
  std::size_t counted_ = 0;
  std::atomic<std::size_t> bytes_ = 0;
};

/// The callers of a node. They outlast its cores, so that an ordered client can wait for the next one.
class LIBRAFT_EXPORT NodeCallers : public Callers {
 public:
  /// `start` is that of protocol::Owner.
  NodeCallers(const NodeOptions& options, std::uint64_t start);

  /// Takes a command, or any call of an ordered client. `others` is the number of the requests of other kinds.
  void admit(CallRequest&& request, std::error_code refusal, std::size_t others = 0);
  /// Ends the calls that are late. Call it only while no core runs.
  void on_time(TimePoint now);

 private:
  [[nodiscard]] std::error_code refusal_of(CallRequest& request, std::size_t others);

  const NodeOptions& options_;
};

}  // namespace libraft::node
