// Outlet: decides what one connection of a shared endpoint sends next.
#pragma once

#include "transport/tcp/connection.hpp"
#include "transport/tcp/shared/fair_queue.hpp"
#include "transport/tcp/shared/group_table.hpp"
#include "transport/tcp/shared/notice.hpp"

#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace libraft::transport {

/// A connection sends in the order of arrival. So it gets only enough for its next write, and the rest waits in a fair
/// queue. Small frames are joined, so that they share a system call and a TLS record.
///
/// Invariant: a connection gets nothing before it is open. Notices go before messages, and none is lost unless
/// has_lost_notices() says so. Use it on the executor only.
class Outlet {
 public:
  Outlet(Connection& connection, GroupTable& groups, std::size_t queue_bytes_max)
      : connection_(connection), groups_(groups), queue_(queue_bytes_max) {}

  /// Returns false if the group has used up its share of the queue. It gets `writable` later.
  [[nodiscard]] bool send(GroupId group, std::span<const Bytes> frame);
  [[nodiscard]] bool send(GroupId group, std::string_view frame);
  /// Returns true if it is not worth waiting for more messages.
  [[nodiscard]] bool has_full_write() const { return staged_.size() >= kFullWriteBytes; }
  void notify(const Notice& notice);
  /// Gives the connection what it has room for.
  void feed();
  /// Drops all that waits.
  void clear();

  [[nodiscard]] bool has_lost_notices() const { return has_lost_notices_; }

 private:
  static constexpr std::size_t kFullWriteBytes = 64u << 10;

  [[nodiscard]] bool has_room() const;
  void stage(std::span<const Bytes> frame);
  void hand_over_staged();
  void hand_over(const Bytes& piece);
  void report_writable(const std::vector<GroupId>& relieved);

  Connection& connection_;
  GroupTable& groups_;
  FairQueue queue_;
  std::string notices_;  ///< encoded; at most kNoticesBytesMax
  bool has_lost_notices_ = false;
  std::string staged_;  ///< follows what the connection has
};

}  // namespace libraft::transport
