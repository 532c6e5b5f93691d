// Downloads: the backups that clients fetch from a node or a host, piece by piece.
#pragma once

#include "admin/progress.hpp"

#include <libraft/http/http_server.hpp>
#include <libraft/raft_node.hpp>

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <variant>
#include <vector>

namespace libraft::admin {

/// Pieces bound the memory, and work with HTTP servers that cannot stream. Any thread may call any function.
class Downloads {
 public:
  /// Returns a backup, or the reply that says why there is none.
  using Maker = std::function<std::variant<Backup, http::HttpReply>()>;

  /// Begins the download of a backup of `node`.
  [[nodiscard]] http::HttpReply begin(const http::HttpRequest& request, RaftNode& node);
  /// Calls `make` only if there is room for another download.
  [[nodiscard]] http::HttpReply begin(const http::HttpRequest& request, const Maker& make);
  [[nodiscard]] http::HttpReply piece(const http::HttpRequest& request);
  [[nodiscard]] http::HttpReply end(const http::HttpRequest& request);
  /// Ends the downloads that their clients have left, because each keeps a snapshot on the disk.
  void end_idle();
  /// Returns how far each download is.
  [[nodiscard]] std::vector<Work> work();

 private:
  struct Download;
  struct Slot {
    std::shared_ptr<Download> download;
    std::chrono::steady_clock::time_point used_at;
    std::weak_ptr<const void> connection;  ///< of the last request
  };

  /// Returns false if all places belong to clients that are still connected. Call it under the lock.
  [[nodiscard]] bool make_room();
  [[nodiscard]] std::shared_ptr<Download> find(const http::HttpRequest& request);

  std::mutex mutex_;
  std::map<std::string, Slot> slots_;  // by mutex_
};

}  // namespace libraft::admin
