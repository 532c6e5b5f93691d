// A replicated SQLite database. docs/using/examples.md explains it, and shows how to run and use it.
#include "guard.hpp"
#include "import_check.hpp"

#include <libraft/admin/admin_pages.hpp>
#include <libraft/http/http_server.hpp>
#include <libraft/libraft.hpp>
#include <libraft/storage/make_backup.hpp>
#include <libraft/storage/open_backup.hpp>
#include <libraft/storage/posix_file_system.hpp>
#include <libraft/storage/snapshot_file.hpp>
#include <libraft/storage/wal_storage.hpp>

#include <sqlite3.h>
#include <sys/stat.h>
#include <unistd.h>
#include <asio/bind_executor.hpp>
#include <asio/thread_pool.hpp>

#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <format>
#include <iostream>
#include <random>
#include <set>
#include <string>

using namespace libraft::http;
using Database = std::shared_ptr<sqlite3>;  // a connection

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

// Adds a row to a text. Ends the statement if the text becomes too long.
int add_row(void* rows, int count, char** values, char** names) {
  // EXPLAIN shows the address of a virtual table, and the nodes must give the same reply.
  const bool is_explain = count == 8 && std::string_view(names[1]) == "opcode" && values[5] != nullptr;
  if (is_explain && std::string_view(values[5]).starts_with("vtab:")) values[5] = values[7] = nullptr;
  auto& text = *static_cast<std::string*>(rows);
  for (int i = 0; i < count; ++i) text += (i == 0 ? "" : "|") + std::string(values[i] == nullptr ? "" : values[i]);
  text += '\n';
  return text.size() > 1'000'000;
}

// Executes statements that fail only if something is wrong with this node. The node then fails, and the others go on.
std::string run(const Database& database, const std::string& sql) {
  std::string rows;
  if (sqlite3_exec(database.get(), sql.c_str(), add_row, &rows, nullptr) == SQLITE_OK) return rows;
  throw std::runtime_error(sqlite3_errmsg(database.get()));
}

Database open(const std::string& file, const char* vfs = nullptr,
              int mode = SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE) {
  sqlite3* opened = nullptr;
  sqlite3_open_v2(file.c_str(), &opened, mode, vfs);
  const Database database(opened, sqlite3_close);
  if (sqlite3_errcode(opened) != SQLITE_OK) throw std::runtime_error(file + ": " + sqlite3_errmsg(opened));
  run(database, "PRAGMA busy_timeout = 10000; PRAGMA synchronous = NORMAL");
  return database;
}

// Executes the statements of a client and commits. Returns the status and the text of the HTTP reply.
std::string execute(const Database& database, const std::string& sql) {
  // These errors depend only on the statements and the data, so they occur on all nodes or on none.
  static const std::set<int> expected{SQLITE_ERROR,     SQLITE_ABORT,    SQLITE_AUTH,     SQLITE_CONSTRAINT,
                                      SQLITE_INTERRUPT, SQLITE_MISMATCH, SQLITE_READONLY, SQLITE_TOOBIG};
  std::string rows;
  guard(database.get());
  bool is_last = false;  // behind the last possible row, SQLite chooses random places
  const auto look = [](void* found, int, const char*, const char*, sqlite3_int64 row) {
    if (row == INT64_MAX) *static_cast<bool*>(found) = true;
  };
  sqlite3_update_hook(database.get(), look, &is_last);
  int code = sqlite3_exec(database.get(), sql.c_str(), add_row, &rows, nullptr);
  sqlite3_set_authorizer(database.get(), nullptr, nullptr);
  if (is_last) return "400 the row id is too high\n";
  if (code == SQLITE_OK) code = sqlite3_exec(database.get(), "COMMIT", nullptr, nullptr, nullptr);
  if (code == SQLITE_OK) return "200 " + rows;
  if (!expected.contains(code)) throw std::runtime_error(sqlite3_errmsg(database.get()));
  return "400 " + std::string(sqlite3_errmsg(database.get())) + '\n';
}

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
std::uint64_t digest_of(const Database& database) {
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
std::string in_header(std::uint64_t number) {
  return std::to_string(number & INT32_MAX);
}

// Replaces the contents of a database in one transaction, so that a crash leaves the old or the new contents.
std::error_code copy(const Database& from, const Database& to) {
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
    static CommandClock clock;
    const std::string set_applied = "UPDATE raft SET applied = ";
    const int enforces_keys =
        std::stoi(run(database_, "SELECT sum(name = 'foreign_keys') FROM pragma_table_info('raft')"));
    for (auto& command : batch) {
      std::string sql(command.command());
      clock.unix_time = command.time().time_since_epoch() / std::chrono::seconds(1);
      // In the log of an earlier release, the time precedes the statements.
      if (command.time() == libraft::WallTime{}) {
        clock.unix_time = std::strtoll(sql.c_str(), nullptr, 10) % 253'402'300'800;  // up to the year 9999
        sql.erase(0, sql.find(' ') + 1);
      }
      // In a new connection, nothing depends on earlier commands, which a restarted node does not execute again.
      const Database database = open(file_, clock.zName);
      run(database, "BEGIN; " + set_applied + std::to_string(command.id().index.value));
      // Not earlier, because a key of a client that refers to the table "raft" would fail that update.
      sqlite3_db_config(database.get(), SQLITE_DBCONFIG_ENABLE_FKEY, enforces_keys, nullptr);
      command.reply(execute(database, sql));
    }
    run(database_, set_applied + std::to_string(batch.last().index.value));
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
    const std::error_code error = copy(open(received), database_);
    std::filesystem::remove(received);
    // A cluster that starts from a backup begins at another index than the one in the data.
    if (!error) run(database_, "UPDATE raft SET applied = " + std::to_string(snapshot.meta().last.index.value));
    return error;
  }

 private:
  std::string file_;
  Database database_;
};

HttpReply reply_of(const std::string& text) {
  return {std::stoi(text), text.substr(4), {}, "text/plain"};
}

HttpReply query(const std::string& file, const std::string& sql) try {
  const Database database = open(file);
  run(database, "PRAGMA query_only = ON; BEGIN");
  return reply_of(execute(database, sql));
} catch (const std::exception&) {  // it would end the process in a thread of Asio
  return error_reply(500, "internal", "The database cannot be read.");
}

// Makes node 1 the only member of a new cluster that has the contents of an ordinary database.
void import_database(const std::string& file) {
  if (std::filesystem::exists("sqlite-1") || std::filesystem::exists("sqlite-1.db")) {
    throw std::runtime_error("node 1 has data already. Move sqlite-1* away first");
  }
  const Database original = open(file, nullptr, SQLITE_OPEN_READONLY);
  if (run(original, "PRAGMA encoding; PRAGMA table_info(raft)") != "UTF-8\n") {
    throw std::runtime_error(file + " must be in UTF-8, and have no table with the name raft");
  }
  std::filesystem::remove_all("sqlite-1.tmp");  // an earlier attempt may have left it
  std::filesystem::create_directory("sqlite-1.tmp");
  // A connection that only reads skips the CHECK constraints. The search would miss them, and VACUUM could fail.
  const std::string writable = "sqlite-1.tmp/copy";
  if (const auto error = copy(original, open(writable))) throw std::system_error(error, writable);
  const std::string parts = unusable_parts(open(writable).get(), open(writable).get());
  if (!parts.empty()) {
    std::filesystem::remove_all("sqlite-1.tmp");
    throw std::runtime_error("The service cannot use these parts of " + file + ":\n" + parts +
                             "It has no pragmas, and only built-in functions that give the same result on each node. "
                             "Change a copy of the file, and import that.");
  }
  // A node can restore only a database with the default page size.
  const std::string page_size = run(open(":memory:"), "PRAGMA page_size");
  run(open(writable), "PRAGMA page_size = " + page_size + "; VACUUM INTO 'sqlite-1.tmp/db'");
  std::filesystem::remove(writable);
  run(open("sqlite-1.tmp/db"), "CREATE TABLE raft AS SELECT 0 AS applied, 1 AS foreign_keys");

  ReplicatedDatabase filled("sqlite-1.tmp/db");
  std::string reason;
  if (!libraft::make_backup(filled, "sqlite-1.tmp/backup", {}, &reason)) throw std::runtime_error(reason);
  const auto backup = libraft::open_backup("sqlite-1.tmp/backup").value();
  const libraft::RestoredNode first{{{}, {}, {1}, {std::random_device()() | 1u}}, "127.0.0.1:7021"};
  const auto restored = libraft::restore_backup(*backup, *libraft::wal_storage("sqlite-1"), first, &reason);
  std::filesystem::remove_all("sqlite-1.tmp");
  if (!restored) throw std::runtime_error(reason);
}

// Keeps other users out of the database of a node, and refuses a damaged one.
void check_database(const std::string& name) try {
  for (const char* file : {".db", ".db-wal", ".db-shm"}) ::chmod((name + file).c_str(), 0600);
  const Database database = open(name + ".db");
  const std::string found = run(database, "PRAGMA ignore_check_constraints = ON; PRAGMA integrity_check(1)");
  if (found != "ok\n") throw std::runtime_error(found);
  const std::uint64_t noted = std::stoull(run(database, "PRAGMA application_id"));
  if (noted == 0 || in_header(noted) != in_header(std::stoull(run(database, "SELECT applied FROM raft")))) return;
  if (run(database, "PRAGMA user_version") != in_header(digest_of(database)) + '\n')
    throw std::runtime_error("its rows have changed without a command");
} catch (const std::runtime_error& error) {
  throw std::runtime_error(name + ".db cannot be used: " + error.what() + "\nIf it is damaged and the other nodes " +
                           "serve, move " + name + "* away, and start this node with --join.");
}

void serve(std::uint64_t number, bool joins) {
  const std::string name = "sqlite-" + std::to_string(number);
  check_database(name);
  const std::vector<libraft::Peer> members{{{1}, "127.0.0.1:7021"}, {{2}, "127.0.0.1:7022"}, {{3}, "127.0.0.1:7023"}};
  libraft::NodeSetup setup{.id = {number}, .folder = name, .members = members, .cluster_exists = joins};
  if (joins && number != 1) setup.join = members.front();
  setup.adjust = [](libraft::NodeOptions& options) {
    options.core.snapshot_after_entries = 1000;  // the data is in the database, so the log can be short
    options.core.trailing_entries = 100;
    options.stamps_commands = true;
  };
  asio::thread_pool readers(4);  // for queries; a client that waits for the cluster needs no thread
  const auto node = libraft::start_node(setup, std::make_unique<ReplicatedDatabase>(name + ".db")).value();

  const std::string url = "http://127.0.0.1:" + std::to_string(8020 + number);
  const libraft::AdminPages pages(*node, {.port_offset = 1000});
  HttpServer server({.port = static_cast<std::uint16_t>(8020 + number), .body_bytes_max = 1'000'000});
  pages.install(server);
  server.route("POST", "/execute", [&](const HttpRequest& request, const HttpAnswer& answer) {
    node->async_submit(request.body, [answer](std::error_code error, const libraft::Applied& executed) {
      answer(error ? error_reply(error) : reply_of(std::string(executed.reply.view())));
    });
  });
  server.route("POST", "/query", [&](const HttpRequest& request, const HttpAnswer& answer) {
    auto read = [&name, sql = std::string(request.body), answer](std::error_code error, libraft::LogIndex) {
      answer(error ? error_reply(error) : query(name + ".db", sql));
    };
    // Then this node has executed everything that was acknowledged before.
    node->async_read_index(asio::bind_executor(readers, std::move(read)));
  });
  if (const auto error = server.start()) throw std::system_error(error, url);
  std::cout << "Node " << number << " runs. Watch the cluster at " << url << "/ui" << std::endl;
  // An import has made this node the only member. Without --join, the others do not ask to be added.
  const libraft::Configuration stored = node->status().configuration;
  const libraft::ChangeOptions patient{.allow_silent_majority = true};  // they vote only when they have caught up
  if (!joins && stored.voters.size() == 1 && stored.addresses.moved.empty() && node->wait_leader(patient.timeout))
    node->async_change_membership({members, {}}, patient, [](std::error_code /*the change outlasts a timeout*/) {});
  ::pause();
}

int main(int argc, char** argv) try {
  ::umask(0077);  // SQLite makes its files readable for all
  if (argc == 3 && std::string(argv[1]) == "--import") {
    import_database(argv[2]);
    return 0;
  }
  const bool joins = argc == 3 && std::string(argv[2]) == "--join";
  const std::string number = argc == 2 || joins ? argv[1] : "";
  if (number != "1" && number != "2" && number != "3") {
    throw std::runtime_error("Usage: replicated_sqlite 1|2|3 [--join]\n       replicated_sqlite --import FILE");
  }
  ::setenv("TZ", "UTC", 1);  // the time zone of a node must not matter either
  serve(std::stoull(number), joins);
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
