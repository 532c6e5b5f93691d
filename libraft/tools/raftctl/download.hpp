// Download: a backup that a node hands out piece by piece.
#pragma once

#include "cluster.hpp"

#include <cstdint>
#include <string>

namespace raftctl {

/// A node cannot begin a backup now, but may later.
struct Unavailable : Failure {
  using Failure::Failure;
};

/// Keeps one connection to the node, which so notices if this process dies. Each request has the whole timeout, because
/// the size of a backup has no bound. The functions throw Failure.
class Download {
 public:
  /// Lets the node make a backup. A local one needs no quorum.
  Download(const Cluster& cluster, const Node& node, bool is_local);
  /// Lets the node free the backup.
  ~Download();
  Download(const Download&) = delete;
  Download& operator=(const Download&) = delete;

  [[nodiscard]] std::uint64_t size() const { return size_; }
  [[nodiscard]] bool is_complete() const { return offset_ >= size_; }
  /// Returns the next bytes, and shows the progress.
  [[nodiscard]] std::string next_piece();

  /// From now on, the first stop signal lets next_piece() throw, so that the caller can clean up. A second one ends the
  /// program at once.
  static void defer_stop_signals();

 private:
  const Cluster cluster_;
  const std::string url_;
  std::string query_;
  std::uint64_t size_ = 0;
  std::uint64_t offset_ = 0;
};

}  // namespace raftctl
