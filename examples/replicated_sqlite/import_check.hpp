// Finds the parts of an ordinary database that would not work in the service as they do in SQLite.
#pragma once

#include "guard.hpp"

#include <sqlite3.h>

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

using Statement = std::unique_ptr<sqlite3_stmt, decltype(&sqlite3_finalize)>;

// Returns null if SQLite cannot compile the statement.
inline Statement prepare(sqlite3* database, const std::string& sql) {
  sqlite3_stmt* statement = nullptr;
  sqlite3_prepare_v2(database, sql.c_str(), -1, &statement, nullptr);
  return {statement, sqlite3_finalize};
}

// Returns one column of the rows of a query. An error ends the list.
inline std::vector<std::string> texts_of(sqlite3* database, const std::string& sql, int column = 0) {
  std::vector<std::string> texts;
  const Statement query = prepare(database, sql);
  while (query && sqlite3_step(query.get()) == SQLITE_ROW) {
    texts.emplace_back(reinterpret_cast<const char*>(sqlite3_column_text(query.get(), column)));
  }
  return texts;
}

inline std::string identifier(const std::string& name) {
  std::string text = "\"";
  for (const char c : name) text.append(c == '"' ? 2 : 1, c);
  return text + '"';
}

// Compiles each kind of statement for a table or view, and so its defaults, constraints, indexes and triggers.
inline std::string problem_of_statements(sqlite3* guarded, const std::string& name,
                                         const std::vector<std::string>& columns) {
  std::string update = "UPDATE " + identifier(name) + " SET ";
  for (const std::string& column : columns) update += identifier(column) + " = " + identifier(column) + ',';
  update.pop_back();
  for (const std::string& sql : {"SELECT * FROM " + identifier(name), "DELETE FROM " + identifier(name),
                                 "INSERT INTO " + identifier(name) + " DEFAULT VALUES", update}) {
    const Statement statement = prepare(guarded, sql);
    // A view of a pragma meets the authorizer only when it runs.
    if (statement && (!sql.starts_with("SELECT") || sqlite3_step(statement.get()) != SQLITE_AUTH)) continue;
    std::string error = sqlite3_errmsg(guarded);
    if (!error.ends_with("because it is a view")) return error;
  }
  return {};
}

inline std::string problem_of_rows(sqlite3* database, const std::string& table) {
  const std::string all = "SELECT * FROM " + identifier(table);
  // A column can hide one of these names. A table without row ids has none of them.
  if (!texts_of(database, "SELECT 1 FROM " + identifier(table) + " WHERE rowid = 0x7fffffffffffffff OR " +
                              "_rowid_ = 0x7fffffffffffffff")
           .empty()) {
    return "a row has the highest id, after which SQLite chooses ids at random";
  }
  if (!texts_of(database, "PRAGMA foreign_key_check(" + identifier(table) + ')').empty()) {
    return "a row violates a foreign key, and the service enforces those";
  }
  const Statement rows = prepare(database, all);
  while (rows && sqlite3_step(rows.get()) == SQLITE_ROW) {
    std::int64_t bytes = 0;
    for (int i = 0; i < sqlite3_column_count(rows.get()); ++i) bytes += sqlite3_column_bytes(rows.get(), i);
    if (bytes >= kRowBytesMax) return "a row has " + std::to_string(kRowBytesMax) + " bytes or more";
  }
  return {};
}

inline bool has_autoincrement(sqlite3* database, const std::string& table, const std::vector<std::string>& columns) {
  int is_set = 0;
  for (auto column = columns.begin(); column != columns.end() && is_set == 0; ++column) {
    sqlite3_table_column_metadata(database, "main", table.c_str(), column->c_str(), nullptr, nullptr, nullptr, nullptr,
                                  &is_set);
  }
  return is_set != 0;
}

// Returns a line for each table and view that the service cannot use. Both connections lead to the same file, and must
// be able to write, because SQLite otherwise skips the CHECK constraints. `guarded` is of no use afterwards.
inline std::string unusable_parts(sqlite3* database, sqlite3* guarded) {
  std::string lines;
  for (const std::string& name :
       texts_of(database, "SELECT name FROM sqlite_master WHERE type = 'table' AND rootpage = 0")) {
    lines += name + ": it is a virtual table\n";
  }
  if (!lines.empty()) return lines;  // the tables that hold their data would be listed too

  sqlite3_exec(guarded, "PRAGMA foreign_keys = ON; SELECT 1 FROM sqlite_master", nullptr, nullptr, nullptr);
  guard(guarded);
  for (const auto& [name, arguments] : unsafe_functions()) {  // without them, the error comes early and has their name
    sqlite3_create_function(guarded, name.c_str(), arguments, SQLITE_UTF8, nullptr, nullptr, nullptr, nullptr);
  }
  for (const std::string type : {"table", "view"}) {
    for (const std::string& name : texts_of(
             database, "SELECT name FROM sqlite_master WHERE name NOT GLOB 'sqlite_*' AND type = '" + type + "'")) {
      const std::vector<std::string> columns = texts_of(database, "PRAGMA table_info(" + identifier(name) + ')', 1);
      std::string problem = problem_of_statements(guarded, name, columns);
      if (has_autoincrement(database, name, columns)) problem = "it has AUTOINCREMENT, whose counter can run out";
      if (problem.empty() && type == "table") problem = problem_of_rows(database, name);
      if (!problem.empty()) lines.append(name).append(": ").append(problem) += '\n';
    }
  }
  if (!lines.empty()) return lines;
  // A statement that meets damage would stop each node.
  const std::vector<std::string> damage = texts_of(database, "PRAGMA integrity_check(1)");
  if (damage.empty()) return std::string(sqlite3_errmsg(database)) + '\n';
  return damage.front() == "ok" ? "" : damage.front() + '\n';
}
