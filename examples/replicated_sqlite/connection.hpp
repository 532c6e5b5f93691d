// Opens connections of SQLite, and executes the statements of clients on them.
#pragma once

#include "guard.hpp"

#include <sqlite3.h>

#include <cstdint>
#include <memory>
#include <set>
#include <stdexcept>
#include <string>
#include <string_view>

using Database = std::shared_ptr<sqlite3>;  // a connection

// Adds a row to a text. Ends the statement if the text becomes too long.
inline int add_row(void* rows, int count, char** values, char** names) {
  // EXPLAIN shows the address of a virtual table, and the nodes must give the same reply.
  const bool is_explain = count == 8 && std::string_view(names[1]) == "opcode" && values[5] != nullptr;
  if (is_explain && std::string_view(values[5]).starts_with("vtab:")) values[5] = values[7] = nullptr;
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
  sqlite3_open_v2(file.c_str(), &opened, mode, vfs);
  const Database database(opened, sqlite3_close);
  if (sqlite3_errcode(opened) != SQLITE_OK) throw std::runtime_error(file + ": " + sqlite3_errmsg(opened));
  run(database, "PRAGMA busy_timeout = 10000; PRAGMA synchronous = NORMAL");
  return database;
}

// Executes the statements of a client and commits. Returns the status and the text of the HTTP reply.
inline std::string execute(const Database& database, const std::string& sql) {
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
