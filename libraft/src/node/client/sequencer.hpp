// Sequencer: the inside of an OrderedClient. It numbers the commands, and repeats those that have overtaken another.
//
// The order is that of ZooKeeper (Hunt et al., USENIX ATC 2010, §2.3, "FIFO client order"). It does not depend on the
// way to the leader, because the SessionTable executes a command only after its predecessor. See decision 59.
#pragma once

#include "base/runtime.hpp"
#include "node/client/own_sessions.hpp"
#include "node/request.hpp"

#include <libraft/export.hpp>

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <system_error>

namespace libraft::node {

/// Thread-safe. Its requests keep it alive. It needs no timer for deadlines, because all calls have the same timeout,
/// and the oldest one is always in flight, or in a pause that ends in time.
///
/// Invariant: one thread at a time sends and completes calls, in their order and without the lock.
class LIBRAFT_EXPORT Sequencer : public std::enable_shared_from_this<Sequencer> {
 public:
  /// Each replica keeps the replies to the calls in flight.
  static constexpr std::size_t kInFlightMax = 1024;
  static constexpr std::size_t kInFlightBytesMax = 4u << 20;
  /// These bound all open calls, like the defaults of a node.
  static constexpr std::size_t kCallsMax = 65536;
  static constexpr std::size_t kBytesMax = 64u << 20;

  Sequencer(std::shared_ptr<OwnSessions> sessions, Duration timeout)
      : sessions_(std::move(sessions)), target_(sessions_->target), timeout_(timeout) {}

  /// `done` may run inside the call.
  void submit(Bytes command, Completion<Applied> done);
  void query(std::string request, ReadOptions options, Completion<Applied> done);
  /// No further call follows. The session is released after the open ones.
  void close();
  [[nodiscard]] bool has_ended();

 private:
  using Lock = std::unique_lock<std::mutex>;
  class Attempt;
  enum class Pause : std::uint8_t { none, due, running };

  struct Call {
    enum class State : std::uint8_t { waiting, reading_commit, in_flight, ended };

    Bytes data;
    std::optional<ReadOptions> read;  ///< only a query has it
    Completion<Applied> done;
    TimePoint deadline = {};
    std::uint64_t sequence = 0;          ///< counts the commands up to here
    std::uint64_t queries = 0;           ///< counts the queries up to here
    std::optional<LogIndex> since = {};  ///< from the first attempt on
    State state = State::waiting;
    bool may_run = false;        ///< a copy from an earlier attempt may still be executed
    std::error_code error = {};  ///< while it waits, the refusal of the last attempt
    Applied result = {};
  };

  void add(Call call);
  void on_result(std::uint64_t number, std::error_code error, Applied result);
  void repeat(std::uint64_t number);
  void end(std::uint64_t number, std::error_code error, Applied result = {});
  void advance(Lock& lock);
  // These four return false if they have nothing to do.
  [[nodiscard]] bool complete_oldest(Lock& lock);
  [[nodiscard]] bool send_next(Lock& lock);
  [[nodiscard]] bool tell_idle(Lock& lock);
  [[nodiscard]] bool leave(Lock& lock);
  [[nodiscard]] bool is_outdated(const Call& query) const;
  void read_again();
  [[nodiscard]] Duration pause_length() const;
  void pause(Lock& lock);
  [[nodiscard]] bool is_turn_of(const Call& call) const;
  void send(Lock& lock, Call& call, Duration timeout);
  [[nodiscard]] Call& at(std::uint64_t number) { return calls_[static_cast<std::size_t>(number - first_)]; }

  const std::shared_ptr<OwnSessions> sessions_;
  const OwnSessions::Target& target_;
  const Duration timeout_;

  std::mutex mutex_;
  // By mutex_:
  std::deque<Call> calls_;
  std::uint64_t first_ = 1;                 // the number of the oldest open call
  std::uint64_t next_ = 1;                  // no earlier call waits
  std::uint64_t overtaker_ = 0;             // this call waits until it is the oldest
  std::optional<std::uint64_t> failed_at_;  // no later call is sent
  bool is_rest_refused_ = false;            // a completed command will never run, so no later one can
  std::uint64_t commands_ = 0;
  std::uint64_t queries_ = 0;
  std::size_t bytes_ = 0;
  std::size_t in_flight_bytes_ = 0;
  LogIndex seen_;               // by the completed calls
  bool may_be_behind_ = false;  // a command may have run after that
  LogIndex commit_;
  TimePoint commit_at_ = TimePoint::min();
  Pause pause_ = Pause::none;
  unsigned pauses_ = 0;  // since the last success
  bool is_advancing_ = false;
  bool is_closed_ = false;
  bool is_busy_ = false;  // it counts in Target::busy

  // By the thread that advances:
  std::uint64_t number_ = 0;  // of the session, from the first command until its release
  std::string id_;
  std::size_t kept_bytes_ = 0;  // of the replies that no command has acknowledged
  bool has_told_idle_ = false;
};

}  // namespace libraft::node
