// Ledger: knows what the replicas have executed, and judges the result of each call by it.
#pragma once

#include <libraft/components.hpp>
#include <libraft/feed.hpp>
#include <libraft/state_machine.hpp>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <system_error>
#include <vector>

namespace libraft::test::calls {

using Clock = std::chrono::steady_clock;

/// What an ordered client has seen. The lock of the ledger guards it.
struct Order {
  std::uint64_t begun = 0;
  std::uint64_t ended = 0;
  std::uint64_t last_command = 0;
  LogIndex seen;
  bool has_failed = false;
};

struct Call {
  enum class Kind { command, query, local_query, feed };

  Kind kind = Kind::command;
  GroupId group;
  std::uint64_t member = 0;  ///< that takes the call
  std::string way = {};      ///< for reports
  Duration timeout = {};
  std::shared_ptr<Order> order = {};
  LogIndex from = {};  ///< of the feed

  // The ledger sets these.
  std::uint64_t id = 0;
  std::uint64_t place = 0;        ///< among the calls of its ordered client
  std::uint64_t predecessor = 0;  ///< the command of that client before this one
  LogIndex acknowledged = {};     ///< before the call began
  Clock::time_point begun_at = {};
  bool has_ended = false;
  bool is_refused = false;
  LogIndex executed_at = {};
};

/// Thread-safe.
class Ledger {
 public:
  /// Without `has_faults`, each call of an ordered client must succeed.
  Ledger(std::size_t reply_bytes, bool has_faults) : reply_bytes_(reply_bytes), has_faults_(has_faults) {}

  /// Returns the id of the call, which is also its command.
  [[nodiscard]] std::uint64_t begin(Call call);
  void end(std::uint64_t id, std::error_code error, const Applied& result);
  void end(std::uint64_t id, std::error_code error, const CommandBatch& batch);
  /// Returns the reply.
  [[nodiscard]] std::string on_executed(GroupId group, const AppliedCommand& command);
  /// While the member drains, none of its calls may be left with an unknown outcome. Zero is none.
  void expect_drain_of(std::uint64_t member);
  void report(const std::string& violation);

  [[nodiscard]] std::uint64_t open() const { return open_; }
  [[nodiscard]] LogIndex acknowledged(GroupId group);
  /// Returns how many entries behind `after` and up to `last` have executed no command.
  [[nodiscard]] std::uint64_t spare_entries(GroupId group, LogIndex after, LogIndex last);
  [[nodiscard]] std::uint64_t succeeded();
  /// Counts the ordered clients that have made a call.
  [[nodiscard]] std::uint64_t clients();
  /// Call it when nothing runs any more.
  [[nodiscard]] std::vector<std::string> violations();

  /// The state machines wait until then.
  std::atomic<Clock::time_point> paused_until = Clock::time_point();

 private:
  struct Group {
    std::map<LogIndex, std::uint64_t> executed;
    LogIndex acknowledged;
  };

  // Call these with the lock.
  /// Returns false if the call has failed.
  [[nodiscard]] bool judge_end(Call& call, std::error_code error);
  void judge_order(const Call& call, std::error_code error, LogIndex index);
  void report(const Call& call, const std::string& violation);
  [[nodiscard]] std::string reply_to(std::uint64_t id) const;

  const std::size_t reply_bytes_;
  const bool has_faults_;
  std::atomic<std::uint64_t> open_ = 0;

  std::mutex mutex_;
  // By mutex_:
  std::map<std::uint64_t, Call> calls_;
  std::map<GroupId, Group> groups_;
  std::uint64_t draining_ = 0;
  std::uint64_t succeeded_ = 0;
  std::uint64_t clients_ = 0;
  std::vector<std::string> violations_;
};

/// Tells the ledger about each command. The query "throw" throws.
[[nodiscard]] std::unique_ptr<StateMachine> machine_of(std::shared_ptr<Ledger> ledger, GroupId group);

}  // namespace libraft::test::calls
