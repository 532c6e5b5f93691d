// Opens connections of SQLite, and executes the statements of clients on them.
#pragma once

#include "guard.hpp"

#include <sqlite3.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>

using Database = std::shared_ptr<sqlite3>;  // a connection

// Adds a row to a text. Ends the statement if the text becomes too long.
inline int add_row(void* rows, int count, char** values, char**) {
  auto& text = *static_cast<std::string*>(rows);
  for (int i = 0; i < count; ++i) text += (i == 0 ? "" : "|") + std::string(values[i] == nullptr ? "" : values[i]);
  text += '\n';
  return text.size() > 1'000'000;
}

// Executes statements that fail only if something is wrong with this node. The node then fails, and the others go on.
inline std::string run(const Database& database, const std::string& sql) {
  std::string rows;
  if (sqlite3_exec(database.get(), sql.c_str(), add_row, &rows, nullptr) == SQLITE_OK) return rows;
  throw std::runtime_error(sqlite3_errmsg(database.get()));
}

inline Database open(const std::string& file, const char* vfs = nullptr,
                     int mode = SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE) {
  sqlite3* opened = nullptr;
  sqlite3_open_v2(file.c_str(), &opened, mode | SQLITE_OPEN_NOMUTEX, vfs);  // one thread at a time uses it
  const Database database(opened, sqlite3_close);
  if (sqlite3_errcode(opened) != SQLITE_OK) throw std::runtime_error(file + ": " + sqlite3_errmsg(opened));
  run(database, "PRAGMA busy_timeout = 10000; PRAGMA synchronous = NORMAL");
  return database;
}

// A connection for the statements of clients. Each reply is the one that a new connection would give, because nodes
// restart at different commands.
//
// Opening a connection parses the whole schema, so it is kept while statements only read and change rows. All others
// can leave something in it, such as a temporary table, or statistics that differ from those in the file. They
// must be the first that a connection executes, and they are its last.
//
// apply() and query() return the status and the text of the HTTP reply, or nullopt if the statements need a new
// connection. Unless the status is 200, they roll back the whole transaction. A savepoint could not limit that, because
// ON CONFLICT ROLLBACK and an interrupt discard it.
class Connection {
 public:
  explicit Connection(Database database)
      : database_(std::move(database)), enforces_keys_(run(database_, "SELECT * FROM raft").contains('|')) {
    guard(database_.get());  // after the statement above has loaded the schema, for which the limits do not hold
    sqlite3_set_authorizer(database_.get(), nullptr, nullptr);
    const auto look = [](void* found, int, const char*, const char*, sqlite3_int64 row) {
      if (row == INT64_MAX) *static_cast<bool*>(found) = true;
    };
    sqlite3_update_hook(database_.get(), look, &has_last_row_);
  }
  Connection(const Connection&) = delete;  // SQLite has its address
  Connection& operator=(const Connection&) = delete;

  // Executes the command of a log entry. If another one follows at once, the transaction may stay open for it.
  std::optional<std::string> apply(const std::string& sql, std::uint64_t index, bool has_successor) {
    const bool stays_open = has_successor && !is_new_ && !may_defer_keys_;
    if (!has_transaction()) run(database_, "BEGIN");
    // A commit must contain its index. The update also lets changes() begin at 1, as it does in each command.
    if (!stays_open || sqlite3_changes(database_.get()) != 1) {
      // A key of a client that refers to the table "raft" would fail the update.
      sqlite3_db_config(database_.get(), SQLITE_DBCONFIG_ENABLE_FKEY, 0, nullptr);
      run(database_, "UPDATE raft SET applied = " + std::to_string(index));
      sqlite3_db_config(database_.get(), SQLITE_DBCONFIG_ENABLE_FKEY, enforces_keys_ ? 1 : 0, nullptr);
    }
    return execute(sql, stays_open);
  }

  std::optional<std::string> query(const std::string& sql) {
    run(database_, "BEGIN");
    return execute(sql, false);
  }

  [[nodiscard]] bool has_transaction() const { return sqlite3_get_autocommit(database_.get()) == 0; }
  // Returns true if the connection must execute nothing more.
  [[nodiscard]] bool is_spent() const { return is_spent_; }

 private:
  std::optional<std::string> execute(const std::string& sql, bool stays_open) {
    // These errors depend only on the statements and the data, so they occur on all nodes or on none.
    static const std::set<int> expected{SQLITE_ERROR,     SQLITE_ABORT,    SQLITE_AUTH,     SQLITE_CONSTRAINT,
                                        SQLITE_INTERRUPT, SQLITE_MISMATCH, SQLITE_READONLY, SQLITE_TOOBIG};
    int code = run_guarded(sql);
    std::string error = sqlite3_errmsg(database_.get());
    if (code != SQLITE_OK && code != SQLITE_CONSTRAINT) is_spent_ = true;  // the parser may have stopped halfway
    const bool needs_new = is_spent_ && !is_new_;
    if (std::exchange(is_new_, false) && !is_spent_) inspect_schema();
    if (code == SQLITE_OK && !needs_new && !has_last_row_) {
      if (!stays_open) code = sqlite3_exec(database_.get(), "COMMIT", nullptr, nullptr, nullptr);
      if (code == SQLITE_OK) return "200 " + rows_;
      error = sqlite3_errmsg(database_.get());
    }
    if (code != SQLITE_OK && !expected.contains(code)) throw std::runtime_error(error);
    if (has_transaction()) run(database_, "ROLLBACK");
    if (needs_new) return std::nullopt;
    return "400 " + (has_last_row_ ? "the row id is too high" : error) + '\n';
  }

  // Each statement is compiled anew, so its count of steps begins at zero.
  int run_guarded(const std::string& sql) {
    rows_.clear();
    has_last_row_ = false;
    sqlite3_set_last_insert_rowid(database_.get(), 0);
    sqlite3_set_authorizer(database_.get(), on_action, this);
    const int code = sqlite3_exec(database_.get(), sql.c_str(), on_row, this, nullptr);
    sqlite3_set_authorizer(database_.get(), nullptr, nullptr);
    return code;
  }

  static int on_action(void* self, int action, const char* first, const char* second, const char* schema, const char*) {
    static const std::set<int> on_rows{SQLITE_SELECT, SQLITE_READ,     SQLITE_INSERT,   SQLITE_UPDATE,
                                       SQLITE_DELETE, SQLITE_FUNCTION, SQLITE_RECURSIVE};
    auto& connection = *static_cast<Connection*>(self);
    if (!on_rows.contains(action) || (schema != nullptr && sqlite3_stricmp(schema, "main") != 0) ||
        sqlite3_strnicmp(first, "sqlite_stat", 11) == 0) {
      connection.is_spent_ = true;
      if (!connection.is_new_) return SQLITE_DENY;
    }
    return authorize(nullptr, action, first, second, nullptr, nullptr);
  }

  static int on_row(void* self, int count, char** values, char** names) {
    auto& connection = *static_cast<Connection*>(self);
    const int explains = sqlite3_stmt_isexplain(sqlite3_next_stmt(connection.database_.get(), nullptr));
    if (explains != 0) connection.is_spent_ = true;
    // EXPLAIN shows the address of a virtual table, and the version of the schema, which a restore changes.
    if (explains == 1) {
      const std::string_view opcode = values[1];
      if (opcode == "Transaction" || opcode == "SetCookie") values[4] = values[7] = nullptr;
      if (values[5] != nullptr && std::string_view(values[5]).starts_with("vtab:")) values[5] = values[7] = nullptr;
    }
    return add_row(&connection.rows_, count, values, names);
  }

  // Each search ends at its first find. An error counts as one, which only costs time.
  void inspect_schema() {
    const auto finds = [this](const char* sql, sqlite3_callback is_find) {
      return sqlite3_exec(database_.get(), sql, is_find, database_.get(), nullptr) != SQLITE_OK;
    };
    // Only a commit checks deferred keys, and the next command must not make up for a violation.
    may_defer_keys_ = enforces_keys_ && finds("SELECT 1 FROM sqlite_schema WHERE sql LIKE '%deferred%'",
                                              [](void*, int, char**, char**) { return 1; });
    // A view that uses NEW or OLD compiles only in a trigger, and then keeps the collations of that trigger's table.
    is_spent_ = finds(R"(SELECT printf('EXPLAIN SELECT * FROM "%w"', name) FROM sqlite_schema
                         WHERE type = 'view' AND (sql LIKE '%new%' OR sql LIKE '%old%'))",
                      [](void* database, int, char** row, char**) {
                        return sqlite3_exec(static_cast<sqlite3*>(database), row[0], nullptr, nullptr, nullptr);
                      });
  }

  Database database_;
  bool enforces_keys_;  // the table "raft" has its second column
  bool may_defer_keys_ = false;
  bool is_new_ = true;  // it has executed nothing for a client
  bool is_spent_ = false;
  bool has_last_row_ = false;  // behind the last possible row, SQLite chooses random places
  std::string rows_;
};
