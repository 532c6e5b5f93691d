// Ledger: what the replicas and the clients of a simulated cluster of hosts have seen, and the invariants about it.
// docs/internals/checks.md lists them.
#pragma once

#include <libraft/components.hpp>
#include <libraft/configuration.hpp>
#include <libraft/types.hpp>

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <system_error>
#include <vector>

namespace placement_test {

using libraft::GroupId;
using libraft::LogIndex;
using libraft::NodeId;

/// The state of a group is the list of its commands, which are unique numbers. A reply is the length of the list.
using Commands = std::vector<std::uint64_t>;

inline constexpr std::size_t kFactor = 3;

class Ledger {
 public:
  /// A request of a client. A query has the command zero.
  struct Request {
    GroupId group;
    std::uint64_t command = 0;
    std::uint64_t length_seen = 0;  ///< by any client before it began
    bool follows_recovery = false;
  };

  [[nodiscard]] std::unique_ptr<libraft::StateMachine> machine(GroupId group);
  void on_applied(GroupId group, LogIndex index, const Commands& state);
  void on_committed(GroupId group, LogIndex commit, const libraft::Configuration& members);
  /// `is_recovered`: the log of the replica is from after a recovery.
  void on_replica_deleted(GroupId group, NodeId host, bool is_recovered);

  [[nodiscard]] Request begin(GroupId group, bool is_query);
  void end(const Request& request, std::error_code error, const libraft::Applied& result);

  void expect_deletion(GroupId group) { groups_[group].may_be_deleted = true; }
  /// Writes behind the index `kept` may be lost.
  void expect_recovery(GroupId group, LogIndex kept) { groups_[group].kept = kept; }
  /// Call it when a query has shown that the group has `length` commands.
  void check_state(GroupId group, std::uint64_t length);

  void fail(const char* invariant, const std::string& sentence);
  /// Returns the first violation, or an empty text.
  [[nodiscard]] const std::string& violation() const { return violation_; }

 private:
  /// A group before its recovery, or after it.
  struct Era {
    Commands commands;
    std::uint64_t length_seen = 0;
  };
  struct Acknowledged {
    std::uint64_t command = 0;
    std::uint64_t length = 0;
    LogIndex index;
  };
  struct Group {
    Era first;
    Era recovered;
    std::optional<LogIndex> kept;
    bool may_be_deleted = false;
    LogIndex commit;
    libraft::Configuration members;  ///< at `commit`
    std::vector<Acknowledged> acknowledged;
    Commands refused;
  };

  std::map<GroupId, Group> groups_;
  std::uint64_t last_command_ = 0;
  std::string violation_;
};

}  // namespace placement_test
