// SharedStore: the state of one group, in a RocksDB that all groups of a host share.
#pragma once

#include <libraft/state_machine.hpp>

#include <rocksdb/db.h>
#include <rocksdb/snapshot.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <stdexcept>
#include <string>
#include <string_view>

/// A command is "KEY VALUE", and a query is a key. The answer is "=" and the value, or empty.
///
/// The keys of group 7 begin with "7/". "7/" itself has the applied index, and "7/:" precedes the keys of users.
class SharedStore final : public libraft::StateMachine {
 public:
  SharedStore(rocksdb::DB& database, libraft::GroupId group) : database_(database), group_(group) {
    if (stored_index() == libraft::LogIndex{}) erase(database, group);  // a crash may have cut a restore short
  }

  /// For HostSetup::delete_state. One write deletes the pairs and the index together.
  static void erase(rocksdb::DB& database, libraft::GroupId group) {
    rocksdb::WriteBatch changes;
    demand(changes.DeleteRange(prefix_of(group), end_of(group)));
    write(database, changes, true);
  }

  void apply(libraft::ApplyBatch& batch) override {
    rocksdb::WriteBatch changes;
    for (const libraft::AppliedCommand& command : batch) put(changes, command.command());
    demand(changes.Put(prefix_of(group_), std::to_string(batch.last().index.value)));
    write(database_, changes, false);  // after a power failure, the node applies the rest again
  }
  [[nodiscard]] std::optional<libraft::LogIndex> durable_index() const override { return stored_index(); }
  libraft::Result<libraft::Bytes> query(std::string_view key) override {
    const std::optional<std::string> value = get(prefix_of(group_) + ':' + std::string(key));
    return libraft::Bytes(value ? '=' + *value : std::string());
  }
  std::unique_ptr<libraft::SnapshotTask> begin_snapshot() override { return std::make_unique<Scan>(database_, group_); }

  std::error_code restore(libraft::SnapshotReader& snapshot) override {
    erase(database_, group_);
    rocksdb::WriteBatch changes;
    for (std::uint64_t offset = 0; offset < snapshot.meta().size;) {
      const libraft::Result<std::string> command = read_record(snapshot, offset);
      if (!command) return command.error();
      put(changes, *command);
      if (changes.GetDataSize() > kBatchBytes) write(database_, changes, false);
    }
    demand(changes.Put(prefix_of(group_), std::to_string(snapshot.meta().last.index.value)));  // last
    write(database_, changes, true);
    return {};
  }

 private:
  static constexpr std::size_t kBatchBytes = 1u << 20;
  static constexpr std::size_t kSizeDigits = 10;

  /// Writes each pair as a command, behind its size.
  class Scan final : public libraft::SnapshotTask {
   public:
    Scan(rocksdb::DB& database, libraft::GroupId group) : database_(database), view_(&database), group_(group) {}

    std::error_code save(libraft::SnapshotSink& sink, const libraft::StopFlag& stop) override {
      const std::string first = prefix_of(group_) + ':';
      const std::string end = end_of(group_);
      const rocksdb::Slice bound(end);
      rocksdb::ReadOptions options;
      options.snapshot = view_.snapshot();
      options.iterate_upper_bound = &bound;
      const std::unique_ptr<rocksdb::Iterator> at(database_.NewIterator(options));
      for (at->Seek(first); at->Valid(); at->Next()) {
        if (stop.requested()) return libraft::errc::cancelled;
        const std::string command = at->key().ToString().substr(first.size()) + ' ' + at->value().ToString();
        std::string record = std::to_string(command.size());
        record.resize(kSizeDigits, ' ');
        if (const auto error = sink.write(record + command)) return error;
      }
      return at->status().ok() ? std::error_code{} : libraft::errc::io_error;
    }

   private:
    rocksdb::DB& database_;
    rocksdb::ManagedSnapshot view_;
    const libraft::GroupId group_;
  };

  static std::string prefix_of(libraft::GroupId group) { return std::to_string(group.value) + '/'; }
  static std::string end_of(libraft::GroupId group) { return prefix_of(group) + ';'; }
  static void demand(const rocksdb::Status& status) {
    if (!status.ok()) throw std::runtime_error(status.ToString());
  }
  static void write(rocksdb::DB& database, rocksdb::WriteBatch& changes, bool syncs) {
    rocksdb::WriteOptions options;
    options.sync = syncs;
    demand(database.Write(options, &changes));
    changes.Clear();
  }
  static libraft::Result<std::string> read_text(libraft::SnapshotReader& from, std::uint64_t& offset,
                                                std::size_t size) {
    std::string text(size, '\0');
    for (std::span<char> rest(text); !rest.empty();) {
      const libraft::Result<std::size_t> count = from.read_at(offset, rest);
      if (!count || *count == 0) return count ? libraft::errc::corrupt_data : count.error();
      offset += *count;
      rest = rest.subspan(*count);
    }
    return text;
  }
  static libraft::Result<std::string> read_record(libraft::SnapshotReader& from, std::uint64_t& offset) {
    libraft::Result<std::string> size = read_text(from, offset, kSizeDigits);
    return size ? read_text(from, offset, std::stoull(*size)) : size;
  }

  void put(rocksdb::WriteBatch& changes, std::string_view command) const {
    const std::size_t space = command.find(' ');
    demand(changes.Put(prefix_of(group_) + ':' + std::string(command.substr(0, space)), command.substr(space + 1)));
  }
  [[nodiscard]] std::optional<std::string> get(const std::string& key) const {
    std::string value;
    const rocksdb::Status status = database_.Get({}, key, &value);
    if (status.IsNotFound()) return std::nullopt;
    demand(status);
    return value;
  }
  [[nodiscard]] libraft::LogIndex stored_index() const { return {std::stoull(get(prefix_of(group_)).value_or("0"))}; }

  rocksdb::DB& database_;
  const libraft::GroupId group_;
};
