// BackupSource: the bytes of a backup file, from one replica or from all groups of a cluster of hosts.
#pragma once

#include "download.hpp"
#include "hosts.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace raftctl {

/// It asks for one backup at a time, and for none of a running group before the first piece.
/// The functions throw Failure.
class BackupSource {
 public:
  BackupSource(const Cluster& cluster, Node node, bool is_local);
  /// Takes each group that a host or the placement knows now. It fails if one of them may be missing.
  BackupSource(const Cluster& cluster, const std::vector<HostView>& endpoints, bool is_local);
  /// Takes a replica that a host has set aside, and asks for its backup at once. It may be of any cluster.
  BackupSource(const Cluster& cluster, const HostView& host, const std::string& replica);

  [[nodiscard]] bool is_complete() const;
  [[nodiscard]] std::string next_piece();
  /// Call it after next_piece() has thrown Unavailable. The next piece then begins the present group anew, and the
  /// result is its offset in the file. Returns nullopt for a single or a local backup, and after many attempts.
  [[nodiscard]] std::optional<std::uint64_t> repeat_group();
  /// Returns the node of each backup that has begun.
  [[nodiscard]] const std::vector<Node>& makers() const { return makers_; }
  [[nodiscard]] std::string name() const { return is_set_ ? "the hosts" : makers_.front().name(); }

 private:
  void find_groups(const std::vector<HostView>& endpoints);
  /// Tries the hosts of the first group that is left, and then all others, because the group may have moved.
  void begin_group();

  const Cluster cluster_;
  const bool is_local_;
  const bool is_set_;
  std::vector<std::string> host_urls_;
  std::map<std::uint64_t, std::vector<std::string>> left_;  // the URLs of the replicas of each group, the best first
  std::vector<Node> makers_;
  std::optional<Download> download_;
  // Of the present group in a set.
  std::uint64_t group_ = 0;
  std::vector<std::string> urls_;
  std::uint64_t begin_ = 0;  // in the file; the first group includes the head of the set
  std::uint64_t end_ = 0;
  int repeats_ = 0;
};

}  // namespace raftctl
