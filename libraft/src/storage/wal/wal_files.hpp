// The files of a wal_storage beside its segments.
#pragma once

#include <cstdint>
#include <memory>
#include <mutex>
#include <utility>

#include "storage/segment/retired_files.hpp"
#include "storage/segment/snapshots.hpp"
#include "storage/segment/superblock_files.hpp"

namespace libraft::storage::wal {

/// Keeps the file of the newest snapshot open. `retired` gets a replaced one when its last reader ends.
class WalSnapshots final : public Snapshots {
 public:
  WalSnapshots(const Directory& directory, std::shared_ptr<RetiredFiles> retired)
      : Snapshots(directory), retired_(std::move(retired)) {}

  /// Returns the description of the newest snapshot, if there is one.
  Expected<std::optional<SnapshotMeta>> open(const Identity& identity, Opening opening);
  Expected<std::shared_ptr<SnapshotReader>> newest() override;
  Expected<> publish(SnapshotWriter& writer) override;
  [[nodiscard]] std::string name() const override { return std::string(kSnapshotName); }

  /// Takes the place of open() in a new storage.
  void format(const Identity& identity) { identity_ = identity; }
  /// Gives up the snapshot that is being written. Readers stay valid.
  void close();

 private:
  class Reader;

  std::uint64_t begin_writer() override;
  [[nodiscard]] std::vector<std::string> list_parts() const override;

  const std::shared_ptr<RetiredFiles> retired_;
  std::atomic<std::uint64_t> writers_{0};
  std::mutex mutex_;  // guards newest_
  std::shared_ptr<Reader> newest_;
};

struct WalFiles {
  Directory directory;
  std::shared_ptr<RetiredFiles> retired = std::make_shared<RetiredFiles>(directory);
  SuperblockFiles superblock{directory};
  WalSnapshots snapshots{directory, retired};
};

}  // namespace libraft::storage::wal
