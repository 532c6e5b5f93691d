// The state machine of examples/replicated_sqlite, without a node.
#pragma once

#include "replicated_database.hpp"
#include "support/catch.hpp"
#include "support/temporary_directory.hpp"

#include <chrono>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

namespace libraft::test {

class SqliteReplica {
 public:
  enum class Keys { ignored, enforced };

  explicit SqliteReplica(Keys keys = Keys::ignored) {
    if (keys == Keys::enforced) run(::open(file()), "CREATE TABLE raft AS SELECT 0 AS applied, 1 AS foreign_keys");
    restart();
    keeper_ = ::open(file());
    run(keeper_, "SELECT * FROM raft");
  }

  [[nodiscard]] std::string file() const { return folder_ / "db"; }

  void restart() {
    reader_.reset();
    machine_.emplace(file());
    reader_.emplace(*machine_);
  }

  /// Applies one batch. The time of a command in seconds is its index.
  void apply(std::span<const std::string> texts) {
    std::vector<AppliedCommand> commands;
    LogId id{LogIndex{replies.size()}, Term{1}};
    for (const std::string& text : texts) {
      ++id.index.value;
      commands.emplace_back(id, Bytes(text), WallTime(std::chrono::seconds(id.index.value)));
    }
    ApplyBatch batch(std::move(commands), id);
    machine_->apply(batch);
    for (AppliedCommand& command : batch) replies.emplace_back(command.take_reply().view());
    REQUIRE(machine_->durable_index() == id.index);
  }

  void restore_from(SqliteReplica& other) {
    Snapshot snapshot;
    snapshot.description.last.index = LogIndex{other.replies.size()};
    REQUIRE_FALSE(other.machine_->begin_snapshot()->save(snapshot, StopFlag()));
    REQUIRE_FALSE(machine_->restore(snapshot));
    replies = other.replies;
  }

  std::string query(const std::string& sql) { return reader_->query(sql); }

  /// Returns all that a statement could see of the stored state.
  std::string contents() {
    return run(::open(file()), "SELECT rowid, * FROM sqlite_schema") + std::to_string(*machine_->replica_digest());
  }

  std::vector<std::string> replies;

 private:
  struct Snapshot final : SnapshotSink, SnapshotReader {
    std::error_code write(std::string_view more) override {
      bytes += more;
      description.size = bytes.size();
      return {};
    }
    [[nodiscard]] const SnapshotMeta& meta() const override { return description; }
    Result<std::size_t> read_at(std::uint64_t offset, std::span<char> into) override {
      return bytes.copy(into.data(), into.size(), static_cast<std::size_t>(offset));
    }
    std::string bytes;
    SnapshotMeta description;
  };

  TemporaryDirectory folder_;
  Database keeper_;  // with it, a restart leaves the WAL as a crash does, and does not wait for the disk
  std::optional<ReplicatedDatabase> machine_;
  std::optional<Reader> reader_;
};

}  // namespace libraft::test
