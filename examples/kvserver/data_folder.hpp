// Checks and opens the data folder of a node before the node starts.
#pragma once

#include "config.hpp"

#include <libraft/http/node_names.hpp>
#include <libraft/storage.hpp>

#include <cstdint>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>
#include <variant>
#include <vector>

namespace kvserver {

/// Why the server does not start.
struct StartRefused {
  int exit_code = 0;
  std::string sentence;  ///< what happened, where, and what to do
};

/// The result of Storage::open.
using Opened = libraft::Result<std::optional<libraft::RecoveredState>>;

/// The open and locked data of a node.
struct NodeData {
  std::unique_ptr<libraft::Storage> storage;
  std::optional<libraft::RecoveredState> state;  ///< nullopt before the first start; of damaged data, the known part
  std::string notice;                            ///< says that an interrupted replacement was completed; mostly empty

  /// Returns true if the node never had a log entry, so that it loses nothing in another cluster.
  [[nodiscard]] bool is_empty() const;
};

/// Checks the folder, completes an interrupted --recover, and opens the storage. Accepts damage that the node can
/// repair. If the node has taken its other name from a cluster, sets `config.self.name`. Adds the nodes of the settings
/// to `names`.
[[nodiscard]] std::variant<NodeData, StartRefused> open_data(
    Config& config, const std::shared_ptr<libraft::readable::NodeNames>& names);

/// Replaces the closed data of an empty node by those of the node `name` in `cluster`. They list no first members, so
/// the node can never found a cluster with them.
[[nodiscard]] std::optional<StartRefused> format_for(const Config& config, libraft::ClusterId cluster,
                                                     const std::string& name);

/// Returns the storage that KV_STORAGE names.
[[nodiscard]] std::unique_ptr<libraft::Storage> make_storage(const Config& config, const std::filesystem::path& folder,
                                                             std::shared_ptr<libraft::readable::NodeNames> names);

/// Returns a number for a new cluster or incarnation. It is not zero.
[[nodiscard]] std::uint64_t random_number();

/// Returns a refusal if the storage could not be opened, or if its data belong to another node. `detail` is the error
/// detail of the storage. The sentence names the file.
[[nodiscard]] std::optional<StartRefused> check_data(const Config& config, const libraft::readable::NodeNames& names,
                                                     const Opened& opened, const std::string& detail);

/// Returns a sentence for each setting that contradicts the data. After the first start, the data decide.
[[nodiscard]] std::vector<std::string> differences(const Config& config, const libraft::readable::NodeNames& names,
                                                   const libraft::RecoveredState& state);

/// Makes a refusal from an error of replace_data() or finish_replacement().
[[nodiscard]] StartRefused replacement_refusal(const Config& config, std::error_code error);

/// Makes a refusal from an error of Storage::open.
[[nodiscard]] StartRefused data_refusal(const Config& config, std::error_code error, const std::string& detail);

/// Passes a storage that is already open to a node. Its first open() returns what was found, so that the data are read
/// only once, and no other process can lock the folder in between.
class OpenedStorage final : public libraft::Storage {
 public:
  OpenedStorage(std::unique_ptr<libraft::Storage> storage, Opened opened)
      : storage_(std::move(storage)), opened_(std::move(opened)) {}

  [[nodiscard]] Opened open() override {
    auto opened = std::exchange(opened_, std::nullopt);
    return opened ? *std::move(opened) : storage_->open();
  }
  void close() noexcept override {
    opened_.reset();
    storage_->close();
  }
  // All other calls are passed on.
  std::error_code format(const libraft::Identity& identity, const libraft::Configuration& genesis) override {
    return storage_->format(identity, genesis);
  }
  std::error_code write(const libraft::WriteBatch& batch) override { return storage_->write(batch); }
  libraft::Result<std::vector<libraft::Entry>> read(libraft::LogIndex first, libraft::LogIndex last,
                                                    std::size_t bytes_max) override {
    return storage_->read(first, last, bytes_max);
  }
  libraft::Result<std::unique_ptr<libraft::SnapshotWriter>> create_snapshot(
      const libraft::SnapshotMeta& meta) override {
    return storage_->create_snapshot(meta);
  }
  libraft::Result<std::unique_ptr<libraft::SnapshotWriter>> receive_snapshot(
      const libraft::SnapshotMeta& meta) override {
    return storage_->receive_snapshot(meta);
  }
  std::error_code publish(std::unique_ptr<libraft::SnapshotWriter> snapshot,
                          const libraft::WriteBatch& batch) override {
    return storage_->publish(std::move(snapshot), batch);
  }
  libraft::Result<std::shared_ptr<libraft::SnapshotReader>> newest_snapshot() override {
    return storage_->newest_snapshot();
  }
  std::string error_detail() const override { return storage_->error_detail(); }
  std::uint32_t newest_cluster_version() const override { return storage_->newest_cluster_version(); }
  std::error_code write_memo(std::string_view memo) override { return storage_->write_memo(memo); }
  std::error_code tend() override { return storage_->tend(); }
  libraft::Result<libraft::Scrubbed> scrub(std::size_t bytes) override { return storage_->scrub(bytes); }
  bool can_salvage() const override { return storage_->can_salvage(); }
  libraft::Result<libraft::Salvage*> salvage() override { return storage_->salvage(); }
  libraft::Result<std::uint64_t> free_bytes() override { return storage_->free_bytes(); }

 private:
  const std::unique_ptr<libraft::Storage> storage_;
  std::optional<Opened> opened_;
};

}  // namespace kvserver
