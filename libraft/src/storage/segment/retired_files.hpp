// RetiredFiles: the files that a storage no longer needs. It uses them again, or frees their space in small steps.
//
// To free 16 MiB at once can stop a disk for 10 ms, and a large snapshot for hundreds. The syncs of the log would wait.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "storage/segment/directory.hpp"

namespace libraft::storage {

/// Invariant: until the first reclaim(), only the spare segments wait here, so a storage without a node keeps nothing
/// more. A file that cannot be removed costs only space, until the next open() of the storage.
///
/// Thread-safe, except that calls of reclaim() do not overlap.
class RetiredFiles {
 public:
  explicit RetiredFiles(Directory directory) : directory_(std::move(directory)) {}

  /// Takes the file of a segment that the log no longer needs.
  void add_segment(std::uint64_t number);
  /// Returns the path of a file for a new segment. Until the directory is synced, a crash can give it its old name
  /// back.
  [[nodiscard]] std::optional<std::string> take_spare();
  /// Returns a file of take_spare() that could not be opened now.
  void put_back(std::string spare);
  /// Takes a snapshot that was durably replaced. It is shortened only if `is_private`: nobody else can have it open.
  void add_snapshot(std::unique_ptr<File> file, bool is_private);

  /// Frees a little space. Returns false if there was nothing to free, and an error if the directory could not be
  /// synced.
  [[nodiscard]] Expected<bool> reclaim();
  /// Frees at once the replaced snapshots, so that the volume needs no room for a third one.
  void close_unnamed();
  /// Frees at once everything except the spare segments.
  void remove_surplus();
  void remove_spares();
  /// Forgets the segments and closes the snapshots.
  void close();

 private:
  struct Unnamed {
    std::unique_ptr<File> file;
    bool may_shrink = false;
  };

  [[nodiscard]] bool shrink_unnamed();
  [[nodiscard]] Expected<bool> unname_segment();

  const Directory directory_;

  std::mutex mutex_;  // guards the members below; never held during input or output
  bool is_attended_ = false;
  std::vector<std::string> segments_;
  std::deque<Unnamed> unnamed_;
};

}  // namespace libraft::storage
