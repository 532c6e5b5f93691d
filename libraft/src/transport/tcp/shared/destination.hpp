// Destination: one peer at one address, and what the groups that name it know about it.
#pragma once

#include "transport/tcp/peer_links.hpp"
#include "transport/tcp/shared/group_table.hpp"
#include "transport/tcp/shared/notice.hpp"

#include <functional>
#include <memory>
#include <optional>
#include <unordered_map>

namespace libraft::transport {

/// A group can reach the peer if both links are open, the group runs there, and the peer is not cut off from this node.
///
/// Invariant: each group has been told whether it can, as soon as that is known, and once for each change. While the
/// links are open, the peer has been asked about each group. Its answers and later changes arrive in order, because
/// they all take the urgent link. Use this class on the executor only.
class Destination {
 public:
  /// Sends a notice over a connection.
  using Notify = std::function<void(Connection&, const Notice&)>;

  Destination(Shared& shared, const Peer& peer, Notify notify);

  [[nodiscard]] NodeId id() const { return id_; }
  [[nodiscard]] PeerLinks& links() { return links_; }

  void add(const std::shared_ptr<GroupGate>& gate);
  void remove(GroupId group) { watchers_.erase(group); }
  [[nodiscard]] bool is_unused() const { return watchers_.empty(); }

  /// Takes a notice that has arrived on the urgent link.
  void on_notice(const Notice& notice);
  /// Call it whenever the endpoint sends its keepalives.
  void on_keepalive();
  /// True if the links have been down for longer than it takes to replace a connection.
  [[nodiscard]] bool stays_down() const { return keepalives_down_ >= kLastingKeepalives; }

  /// A state that has seen this many keepalives has lasted for one whole interval.
  static constexpr int kLastingKeepalives = 2;

 private:
  struct Watcher {
    std::shared_ptr<GroupGate> gate;
    std::optional<bool> runs_there = {};    ///< empty until the peer has answered
    std::optional<bool> is_reachable = {};  ///< as the group knows it
  };

  void on_links_changed(bool are_open);
  void set_cut_off(bool is_cut_off);
  void update(Watcher& watcher) const;

  Shared& shared_;
  const NodeId id_;
  const Notify notify_;
  std::unordered_map<GroupId, Watcher> watchers_;
  std::optional<bool> are_links_open_;  ///< empty until the first attempt has ended
  int keepalives_down_ = 0;
  bool is_cut_off_ = false;  ///< the peer says that it cannot connect to this node
  PeerLinks links_;          // last, because its constructor may report a failure
};

}  // namespace libraft::transport
