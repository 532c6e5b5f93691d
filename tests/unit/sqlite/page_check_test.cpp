#include "page_check.hpp"
#include "replica.hpp"

#include <array>
#include <fstream>
#include <iterator>

namespace libraft::test {
namespace {

/// Changes the last "luffy" in a file, and returns its offset.
std::streamoff damage_value(const std::string& path) {
  std::fstream file(path, std::ios::in | std::ios::out | std::ios::binary);
  const std::string bytes(std::istreambuf_iterator<char>(file), {});
  REQUIRE(bytes.contains("luffy"));
  const auto offset = static_cast<std::streamoff>(bytes.rfind("luffy"));
  file.seekp(offset) << "fluff";
  return offset;
}

// One case, because a process checks one database.
TEST_CASE("only a page that has changed on the disk counts as damaged") {
  static int alarms = 0;
  SqliteReplica replica, small;
  const std::string file = replica.file();
  check_pages(file, [] { ++alarms; });
  const Database writer = ::open(file);
  replica.restart();

  // The file grows and shrinks, and the WAL begins anew.
  small.apply(std::vector<std::string>{"CREATE TABLE t (x); INSERT INTO t VALUES ('nami')"});
  for (int round = 0; round < 2; ++round) {
    replica.restore_from(small);
    run(writer, "PRAGMA wal_checkpoint(TRUNCATE); INSERT INTO t VALUES (randomblob(5000000))");
    run(writer, "DELETE FROM t WHERE x != 'nami'; PRAGMA wal_checkpoint(RESTART)");
    CHECK(run(::open(file), "PRAGMA integrity_check; SELECT * FROM t") == "ok\nnami\n");
    small.restore_from(replica);
    run(::open(small.file()), "VACUUM");
  }
  run(writer, "UPDATE t SET x = 'luffy'; PRAGMA wal_checkpoint(TRUNCATE)");
  CHECK(alarms == 0);

  const sqlite3_int64 page = damage_value(file) / 4096 * 4096;
  CHECK_THROWS_WITH(replica.query("SELECT * FROM t"), "disk I/O error");
  CHECK(alarms == 1);

  sqlite3_file* opened = nullptr;
  sqlite3_file_control(writer.get(), "main", SQLITE_FCNTL_FILE_POINTER, static_cast<void*>(&opened));
  std::array<char, 8> part{};
  CHECK(opened->pMethods->xRead(opened, part.data(), part.size(), page) == SQLITE_IOERR_DATA);

  run(writer, "INSERT INTO t VALUES ('zoro')");  // its cache has the sound page
  CHECK(replica.query("SELECT * FROM t") == "200 luffy\nzoro\n");
  damage_value(file + "-wal");
  CHECK_THROWS_WITH(run(::open(file), "SELECT * FROM t"), "disk I/O error");
  CHECK(alarms == 3);

  // A page that was cut off comes back empty.
  for (const sqlite3_int64 size : {page, page + 4096}) REQUIRE(opened->pMethods->xTruncate(opened, size) == SQLITE_OK);
  CHECK(opened->pMethods->xRead(opened, part.data(), part.size(), page) == SQLITE_OK);
}

}  // namespace
}  // namespace libraft::test
