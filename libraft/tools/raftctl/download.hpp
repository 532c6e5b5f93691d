// Download: a backup that a node hands out piece by piece.
#pragma once

#include "cluster.hpp"
#include "hosts.hpp"

#include <cstdint>
#include <string>

namespace raftctl {

/// A node cannot begin or continue a backup now. A new one may succeed.
struct Unavailable : Failure {
  using Failure::Failure;
};

/// Keeps one connection to the node, which so notices if this process dies. The timeout begins anew with each
/// progress, because the size of a backup has no bound. The functions throw Failure.
class Download {
 public:
  /// Lets the node make a backup. A local one needs no quorum.
  Download(const Cluster& cluster, const Node& node, bool is_local);
  /// Lets a host make a backup of a replica that it has set aside. It waits for as long as the host answers.
  Download(const Cluster& cluster, const HostView& host, const std::string& replica);
  /// Lets the node free the backup.
  ~Download();
  Download(const Download&) = delete;
  Download& operator=(const Download&) = delete;

  [[nodiscard]] std::uint64_t size() const { return size_; }
  [[nodiscard]] bool is_complete() const { return offset_ >= size_; }
  [[nodiscard]] Work work() const { return {"backup", "Backup", "bytes", offset_, size_}; }
  [[nodiscard]] std::string next_piece();

  /// From now on, the first stop signal lets next_piece() throw, so that the caller can clean up. A second one ends the
  /// program at once.
  static void defer_stop_signals();

 private:
  /// Repeats the request while the node has no room for another backup.
  void begin(const Node& node, const std::string& query, Watch& watch);

  const Cluster cluster_;
  const std::string url_;
  const std::string path_;
  std::string query_;
  std::uint64_t size_ = 0;
  std::uint64_t offset_ = 0;
};

}  // namespace raftctl
