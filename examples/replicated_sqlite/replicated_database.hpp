// The state machine: a SQLite database that executes the commands of the log.
#pragma once

#include "connection.hpp"

#include <libraft/divergence.hpp>
#include <libraft/durable_state.hpp>
#include <libraft/state_machine.hpp>
#include <libraft/storage/posix_file_system.hpp>
#include <libraft/storage/snapshot_file.hpp>

#include <sqlite3.h>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <filesystem>
#include <format>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>

// Gives SQLite the time of the command, because the clocks of the nodes differ.
struct CommandClock : sqlite3_vfs {
  CommandClock() : sqlite3_vfs(*sqlite3_vfs_find(nullptr)) {
    zName = "command clock";
    xCurrentTimeInt64 = [](sqlite3_vfs* clock, sqlite3_int64* time) {
      *time = static_cast<CommandClock*>(clock)->unix_time * 1000 + 210'866'760'000'000;  // since Julian day 0
      return SQLITE_OK;
    };
    sqlite3_vfs_register(this, false);
  }
  std::int64_t unix_time = 0;  // in seconds
};

// Calls `take` with the number of the column and the bytes of each value that a statement returns.
void for_each_value(const Database& database, std::string_view sql, const auto& take) {
  sqlite3_stmt* rows = nullptr;
  sqlite3_prepare_v2(database.get(), sql.data(), static_cast<int>(sql.size()), &rows, nullptr);
  while (sqlite3_step(rows) == SQLITE_ROW) {
    for (int i = 0; i < sqlite3_column_count(rows); ++i) {
      if (sqlite3_column_type(rows, i) == SQLITE_FLOAT) {  // its text depends on the release of SQLite
        take(static_cast<std::uint64_t>(i), std::string_view(std::format("{}", sqlite3_column_double(rows, i))));
        continue;
      }
      const auto* const bytes = static_cast<const char*>(sqlite3_column_blob(rows, i));
      take(static_cast<std::uint64_t>(i),
           std::string_view(bytes, static_cast<std::size_t>(sqlite3_column_bytes(rows, i))));
    }
  }
  sqlite3_finalize(rows);
}

// SQLite has no checksums, so only this digest of all rows shows that a value is damaged.
inline std::uint64_t digest_of(const Database& database) {
  std::uint64_t sum = 0;
  const auto* const selects = R"(SELECT printf('SELECT * FROM "%w" NOT INDEXED', name) FROM sqlite_schema
                                 WHERE type = 'table' AND name != 'raft')";
  for_each_value(database, selects, [&](std::uint64_t, std::string_view select) {
    for_each_value(database, select,
                   [&](std::uint64_t column, auto value) { sum += libraft::stable_hash(value, column); });
  });
  return sum;
}

// Returns as much of a number as fits into a field of the header of a database.
inline std::string in_header(std::uint64_t number) {
  return std::to_string(number & INT32_MAX);
}

// Replaces the contents of a database in one transaction, so that a crash leaves the old or the new contents.
inline std::error_code copy(const Database& from, const Database& to) {
  sqlite3_backup* const backup = sqlite3_backup_init(to.get(), "main", from.get(), "main");
  const int code = backup == nullptr ? SQLITE_ERROR : sqlite3_backup_step(backup, -1);
  sqlite3_backup_finish(backup);
  if (code == SQLITE_DONE) return {};
  if (code == SQLITE_FULL) return libraft::errc::no_space;
  throw std::runtime_error(sqlite3_errmsg(to.get()));
}

// The state that the cluster replicates. The table "raft" contains the last executed entry of the log. After an
// import, it also has the column "foreign_keys", so that all nodes enforce those from the same entry on.
class ReplicatedDatabase final : public libraft::StateMachine, private libraft::DurableState {
 public:
  explicit ReplicatedDatabase(const std::string& file) : file_(file), database_(open(file)) {
    run(database_, "PRAGMA journal_mode = WAL; CREATE TABLE IF NOT EXISTS raft AS SELECT 0 AS applied");
  }
  void apply(libraft::ApplyBatch& batch) override {
    apply_all({batch.begin(), batch.end()});
    run(database_, "UPDATE raft SET applied = " + std::to_string(batch.last().index.value));
  }
  std::optional<libraft::LogIndex> durable_index() const override {
    return libraft::LogIndex{std::stoull(run(database_, "SELECT applied FROM raft"))};
  }
  // Also notes the digest and its entry in the header of the file, for check_database(). A full disk may prevent that.
  std::optional<std::uint64_t> replica_digest() override {
    const std::uint64_t digest = digest_of(database_);
    const std::string note = "BEGIN; PRAGMA application_id = " + in_header(durable_index()->value) +
                             "; PRAGMA user_version = " + in_header(digest) + "; COMMIT";
    sqlite3_exec(open(file_).get(), note.c_str(), nullptr, nullptr, nullptr);
    return digest;
  }
  // The node stores no copy of the database. It calls begin_snapshot() only for another node or a backup.
  libraft::DurableState* durable_state() override { return this; }
  libraft::TransferFolder transfer_folder() override { return {libraft::posix_file_system(), file_ + ".transfers"}; }
  std::error_code sync() override {
    // A commit does not wait for the disk. It stays in this file until SQLite has made it durable in the database.
    const auto recent = libraft::posix_file_system()->open(file_ + "-wal", libraft::OpenMode::write);
    return recent ? (*recent)->sync() : recent.error();
  }
  std::unique_ptr<libraft::SnapshotTask> begin_snapshot() override {
    const Database reader = open(file_);
    run(reader, "BEGIN; SELECT * FROM raft");  // this connection sees no later changes
    return libraft::snapshot_of_file(file_ + ".saved", [reader](const auto& path) { return copy(reader, open(path)); });
  }
  std::error_code restore(libraft::SnapshotReader& snapshot) override {
    const std::string received = file_ + ".received";
    if (const auto error = libraft::read_to_file(snapshot, received)) return error;
    writer_.reset();
    const std::error_code error = copy(open(received), database_);
    ++generation_;
    std::filesystem::remove(received);
    // A cluster that starts from a backup begins at another index than the one in the data.
    if (!error) run(database_, "UPDATE raft SET applied = " + std::to_string(snapshot.meta().last.index.value));
    return error;
  }

 private:
  friend class Reader;

  // Executes the commands in one transaction. A command that fails, or needs a new connection, rolls back its
  // predecessors too. They are then repeated and committed, so no command runs more than twice.
  void apply_all(std::span<libraft::AppliedCommand> commands) {
    std::size_t first = 0;  // of the open transaction
    for (std::size_t next = 0; next < commands.size();) {
      std::optional<std::string> reply = execute(commands[next], next + 1 < commands.size());
      if (!reply || !reply->starts_with("200")) apply_all(commands.subspan(first, next - first));
      if (reply) {
        commands[next++].reply(std::move(*reply));
      } else {
        writer_.reset();
      }
      if (!writer_ || !writer_->has_transaction()) first = next;
    }
  }

  std::optional<std::string> execute(const libraft::AppliedCommand& command, bool has_successor) {
    static CommandClock clock;
    std::string sql(command.command());
    clock.unix_time = command.time().time_since_epoch() / std::chrono::seconds(1);
    // In the log of an earlier release, the time precedes the statements.
    if (command.time() == libraft::WallTime{}) {
      clock.unix_time = std::strtoll(sql.c_str(), nullptr, 10) % 253'402'300'800;  // up to the year 9999
      sql.erase(0, sql.find(' ') + 1);
    }
    if (!writer_) writer_.emplace(open(file_, clock.zName));
    std::optional<std::string> reply = writer_->apply(sql, command.id().index.value, has_successor);
    if (writer_->is_spent()) {
      writer_.reset();
      if (reply && reply->starts_with("200")) ++generation_;
    }
    return reply;
  }

  const std::string file_;
  Database database_;                 // executes no statement of a client
  std::optional<Connection> writer_;  // executes the commands, and no query
  // Rises after the schema or the statistics may have changed. SQLite does not tell other connections of the latter.
  std::atomic<std::uint64_t> generation_ = 0;
};

// Answers queries on one thread, while the node applies commands on another.
class Reader {
 public:
  explicit Reader(const ReplicatedDatabase& source) : source_(source) {}

  // Returns the status and the text of the HTTP reply. Throws if the database cannot be read.
  std::string query(const std::string& sql) {
    const std::uint64_t generation = source_.generation_;
    if (std::exchange(generation_, generation) != generation) kept_.reset();
    std::optional<std::string> reply;
    while (!reply) {
      std::unique_ptr<Connection> connection = std::move(kept_);  // an exception closes it
      if (!connection) {
        const Database database = open(source_.file_);
        run(database, "PRAGMA query_only = ON");
        connection = std::make_unique<Connection>(database);
      }
      reply = connection->query(sql);
      if (!connection->is_spent()) kept_ = std::move(connection);
    }
    return *std::move(reply);
  }

 private:
  const ReplicatedDatabase& source_;
  std::unique_ptr<Connection> kept_;
  std::uint64_t generation_ = 0;  // that of the source before `kept_` was opened
};
