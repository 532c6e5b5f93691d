// Visitors: the connections that other nodes have made to a port, on whichever strand they run.
#pragma once

#include "transport/tcp/address.hpp"

#include <libraft/types.hpp>

#include <cstddef>
#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <set>

namespace libraft::transport {

/// The limit allows each node two connections. A shared endpoint has two for each of its shards, so its further ones do
/// not count, and neither do some that have not said hello yet. One process of each member counts for nothing, so the
/// limit follows the size of the cluster. Thread-safe.
class Visitors {
 public:
  struct Verdict {
    bool is_admitted = true;
    /// For the first connection of an incarnation: the address of one with the same id and another incarnation.
    std::optional<Tcp::endpoint> other;
  };

  Visitors(std::size_t count_max, bool are_sharded)
      : count_max_(count_max), uncounted_max_(are_sharded ? kUncountedMax : 0) {}

  /// A group names this node as a member, until the same number of calls of forget_member().
  void note_member(NodeId member);
  void forget_member(NodeId member);
  /// Returns false if there is no room.
  [[nodiscard]] bool add(std::uint64_t number);
  void remove(std::uint64_t number);
  /// The connection has said hello.
  [[nodiscard]] Verdict identify(std::uint64_t number, NodeId peer, Incarnation incarnation,
                                 const Tcp::endpoint& remote);

 private:
  /// Of each process, and of those without a hello.
  static constexpr std::size_t kUncountedMax = 256;

  struct Visitor {
    NodeId peer;  ///< zero before its hello
    Incarnation incarnation;
    Tcp::endpoint remote;
  };

  /// Call it with the lock.
  [[nodiscard]] std::size_t counted() const;

  const std::size_t count_max_;
  const std::size_t uncounted_max_;
  std::mutex mutex_;
  std::map<std::uint64_t, Visitor> visitors_;  // by mutex_
  std::multiset<NodeId> members_;              // by mutex_
};

}  // namespace libraft::transport
