// RocksStore: a map in RocksDB as a state machine. Its snapshots are checkpoints of hard links.
#pragma once

#include <libraft/divergence.hpp>
#include <libraft/durable_state.hpp>
#include <libraft/storage/posix_file_system.hpp>

#include <rocksdb/db.h>
#include <rocksdb/table.h>
#include <rocksdb/utilities/checkpoint.h>

#include <cstdint>
#include <filesystem>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

/// A command is "KEY VALUE". The query "" returns a hash of all pairs.
class RocksStore final : public libraft::StateMachine, private libraft::DurableState {
 public:
  explicit RocksStore(std::string folder) : folder_(std::move(folder)), path_(folder_ + "/database") {
    std::filesystem::create_directories(folder_);
    open();
  }

  void apply(libraft::ApplyBatch& batch) override {
    rocksdb::WriteBatch changes;
    for (const libraft::AppliedCommand& command : batch) {
      const std::string_view text = command.command();
      const std::size_t space = text.find(' ');
      demand(changes.Put(text.substr(0, space), text.substr(space + 1)));
    }
    write(changes, batch.last().index);
  }
  [[nodiscard]] std::optional<libraft::LogIndex> durable_index() const override {
    std::string text;
    const rocksdb::Status status = database_->Get({}, applied_, "applied", &text);
    if (status.IsNotFound()) return libraft::LogIndex{};
    demand(status);
    return libraft::LogIndex{std::stoull(text)};
  }
  libraft::Result<libraft::Bytes> query(std::string_view) override {
    std::uint64_t hash = 0;
    const std::unique_ptr<rocksdb::Iterator> at(database_->NewIterator({}));
    for (at->SeekToFirst(); at->Valid(); at->Next()) {
      hash =
          31 * hash + libraft::stable_hash(at->key().ToStringView()) + libraft::stable_hash(at->value().ToStringView());
    }
    demand(at->status());
    return libraft::Bytes(std::to_string(hash));
  }
  // All snapshots of this state machine are sets of files.
  std::unique_ptr<libraft::SnapshotTask> begin_snapshot() override { return nullptr; }
  std::error_code restore(libraft::SnapshotReader&) override { return libraft::errc::unsupported_version; }

  // sample: durable state
  libraft::DurableState* durable_state() override { return this; }
  libraft::TransferFolder transfer_folder() override { return {libraft::posix_file_system(), folder_ + "/transfers"}; }
  std::error_code sync() override {
    demand(database_->Flush({}, {database_->DefaultColumnFamily(), applied_}));
    return {};
  }
  // end of sample

  std::error_code capture_files(const std::string& folder) override {
    rocksdb::Checkpoint* made = nullptr;
    demand(rocksdb::Checkpoint::Create(database_.get(), &made));
    const std::unique_ptr<rocksdb::Checkpoint> checkpoint(made);
    std::filesystem::remove(folder);  // RocksDB wants to create it
    return checkpoint->CreateCheckpoint(folder).ok() ? std::error_code{} : libraft::errc::io_error;
  }
  std::error_code restore_files(const std::string& folder, const libraft::SnapshotMeta& snapshot) override {
    close();
    std::filesystem::rename(path_, path_ + ".old");  // after a crash here, the state is empty and `folder` is whole
    std::filesystem::rename(folder, path_);
    if (const auto error = libraft::posix_file_system()->sync_directory(folder_)) return error;
    open();
    rocksdb::WriteBatch nothing;
    write(nothing, snapshot.last.index);
    return {};
  }

  /// Returns the memory of the writes that RocksDB has not flushed. Do not call it beside a restore.
  [[nodiscard]] std::uint64_t memtable_bytes() const {
    std::uint64_t bytes = 0;
    database_->GetAggregatedIntProperty(rocksdb::DB::Properties::kSizeAllMemTables, &bytes);
    return bytes;
  }

  RocksStore(const RocksStore&) = delete;
  RocksStore& operator=(const RocksStore&) = delete;
  ~RocksStore() override { close(); }

 private:
  static void demand(const rocksdb::Status& status) {
    if (!status.ok()) throw std::runtime_error(status.ToString());
  }
  void open() {
    std::filesystem::remove_all(path_ + ".old");
    rocksdb::Options options;
    options.create_if_missing = options.create_missing_column_families = true;
    options.atomic_flush = true;  // the index and the pairs reach the disk together
    options.compression = rocksdb::kNoCompression;
    options.max_open_files = 64;
    options.skip_stats_update_on_db_open = options.skip_checking_sst_file_sizes_on_db_open = true;
    // The index has its own column family. Among the pairs, it would make all files overlap.
    std::vector<rocksdb::ColumnFamilyHandle*> families;
    rocksdb::DB* opened = nullptr;
    demand(rocksdb::DB::Open(options, path_, {{"default", options}, {"raft", options}}, &families, &opened));
    database_.reset(opened);
    demand(database_->DestroyColumnFamilyHandle(families.at(0)));
    applied_ = families.at(1);
  }
  void close() {
    if (applied_ != nullptr) database_->DestroyColumnFamilyHandle(std::exchange(applied_, nullptr));
    database_.reset();
  }
  void write(rocksdb::WriteBatch& changes, libraft::LogIndex applied) {
    demand(changes.Put(applied_, "applied", std::to_string(applied.value)));
    rocksdb::WriteOptions options;
    options.disableWAL = true;  // the log of the node takes its place
    demand(database_->Write(options, &changes));
  }

  const std::string folder_;
  const std::string path_;
  std::unique_ptr<rocksdb::DB> database_;
  rocksdb::ColumnFamilyHandle* applied_ = nullptr;
};
