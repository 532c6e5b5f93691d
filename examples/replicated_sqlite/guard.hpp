// Limits a connection of SQLite to what is known to give the same result on each node.
#pragma once

#include <sqlite3.h>

#include <array>
#include <set>
#include <stdexcept>
#include <string>
#include <utility>

inline constexpr int kRowBytesMax = 10'000'000;

// Returns the name and the number of arguments of each function that is not known to be deterministic. The clock is
// that of the command, and the counters begin anew with each command.
inline std::set<std::pair<std::string, int>> unsafe_functions() {
  const char* const sql = R"(
      SELECT name, narg FROM pragma_function_list WHERE NOT builtin OR name LIKE 'sqlite%' OR NOT (
          flags & 0x800 OR type != 's' OR name LIKE 'current%' OR name IN ('changes', 'last_insert_rowid')))";
  std::set<std::pair<std::string, int>> functions;
  const auto add = [](void* found, int, char** row, char**) {
    static_cast<decltype(functions)*>(found)->emplace(row[0], std::stoi(row[1]));
    return 0;
  };
  sqlite3* database = nullptr;
  sqlite3_open(":memory:", &database);
  const int code = sqlite3_exec(database, sql, add, &functions, nullptr);
  sqlite3_close(database);
  if (code != SQLITE_OK) throw std::runtime_error("this build of SQLite does not list its functions");
  return functions;
}

// Is the authorizer of the statements of clients.
inline int authorize(void*, int action, const char* first, const char* second, const char*, const char*) {
  // The codes up to SQLITE_INSERT create, drop and change ordinary tables, indexes, triggers and views.
  static const std::set<int> allowed{SQLITE_READ,    SQLITE_SELECT,  SQLITE_UPDATE,   SQLITE_ALTER_TABLE,
                                     SQLITE_REINDEX, SQLITE_ANALYZE, SQLITE_FUNCTION, SQLITE_RECURSIVE};
  for (const char* name : {"raft", "sqlite_sequence"}) {  // the second one is for AUTOINCREMENT, which can run out
    if (sqlite3_stricmp(first, name) == 0 || sqlite3_stricmp(second, name) == 0) return SQLITE_DENY;
  }
  return action <= SQLITE_INSERT || allowed.contains(action) ? SQLITE_OK : SQLITE_DENY;
}

// The limits count steps and bytes, not time, so a statement exceeds them on all nodes or on none.
inline void guard(sqlite3* database) {
  sqlite3_set_authorizer(database, authorize, nullptr);
  // The authorizer does not see the functions in a DEFAULT clause, so they are replaced.
  const auto refuse = [](sqlite3_context* call, int, sqlite3_value**) {
    sqlite3_result_error(call, "this function could differ between the nodes", -1);
  };
  static const auto functions = unsafe_functions();
  for (const auto& [name, arguments] : functions) {
    sqlite3_create_function(database, name.c_str(), arguments, SQLITE_UTF8, nullptr, refuse, nullptr, nullptr);
  }
  std::array<const char*, 3> virtual_tables{"json_each", "json_tree", nullptr};
  sqlite3_drop_modules(database, virtual_tables.data());
  sqlite3_progress_handler(
      database, 10'000'000, [](void*) { return 1; }, nullptr);
  sqlite3_limit(database, SQLITE_LIMIT_LENGTH, kRowBytesMax);
  sqlite3_db_config(database, SQLITE_DBCONFIG_DEFENSIVE, 1, nullptr);  // nobody can damage the file
}
