// No reply and no state of the replicated database depends on batches, restarts, restores or queries.
#include "replica.hpp"

#include <algorithm>
#include <random>

namespace libraft::test {
namespace {

using Keys = SqliteReplica::Keys;

struct Step {
  std::string sql;
  std::string reply;
};

/// Checks the replies with a restart after each command, with a batch for each, and with one batch for all.
void check_replies(const std::vector<Step>& steps, Keys keys = Keys::ignored) {
  std::vector<std::string> commands, expected;
  for (const Step& step : steps) {
    commands.push_back(step.sql);
    expected.push_back(step.reply);
  }
  SqliteReplica restarted(keys), single(keys), batched(keys);
  for (const std::string& command : commands) {
    restarted.apply({&command, 1});
    restarted.restart();
    single.apply({&command, 1});
  }
  batched.apply(commands);
  for (SqliteReplica* replica : {&restarted, &single, &batched}) {
    CHECK(replica->replies == expected);
    CHECK(replica->contents() == restarted.contents());
  }
}

/// Counts to `end`, which takes about 17 steps for each number.
std::string count_to(int end) {
  return "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < " + std::to_string(end) + ") ";
}

/// Replaces each # by a digit. Most statements only use rows, so that connections last.
std::string random_statement(std::mt19937& random) {
  static const std::vector<std::string> on_rows{"INSERT INTO p VALUES (#, #)",
                                                "INSERT OR REPLACE INTO p VALUES (#, changes())",
                                                "INSERT OR ROLLBACK INTO p VALUES (##, last_insert_rowid())",
                                                "INSERT OR FAIL INTO p VALUES (##, 0), (#, 0)",
                                                "INSERT INTO c VALUES (#, datetime()) RETURNING rowid",
                                                "INSERT INTO c SELECT NULL, zeroblob(###0)",
                                                "INSERT INTO c (rowid) VALUES (922337203685477580#)",
                                                "UPDATE p SET v = v + # WHERE id > #",
                                                "DELETE FROM p WHERE id = #",
                                                "DELETE FROM c WHERE rowid % 3 = # % 3",
                                                "SELECT changes(), last_insert_rowid()",
                                                "SELECT rowid, id FROM c WHERE id > # AND v > ''",
                                                "SELECT * FROM w LIMIT 3",
                                                "SELECT name, rootpage FROM sqlite_schema",
                                                "SELECT sum(value) FROM json_each('[#, #]')"};
  static const std::vector<std::string> others{
      "CREATE TABLE t# AS SELECT rowid, * FROM c",
      "DROP TABLE IF EXISTS t#",
      "CREATE TABLE d (id REFERENCES p DEFERRABLE INITIALLY DEFERRED)",
      "INSERT INTO d VALUES (#)",
      "DROP TABLE d",
      "CREATE INDEX i# ON c (id)",
      "CREATE INDEX i# ON c (v)",
      "DROP INDEX i#",
      "ANALYZE c",
      "UPDATE sqlite_stat1 SET stat = '#000 #00'",
      "CREATE TRIGGER g# AFTER INSERT ON p BEGIN INSERT INTO c VALUES (new.id, '#'); END",
      "CREATE TRIGGER g# BEFORE DELETE ON p WHEN old.id = # BEGIN SELECT RAISE(ROLLBACK, 'kept'); END",
      "CREATE TEMP TRIGGER h AFTER INSERT ON c BEGIN DELETE FROM p; END",
      "CREATE TEMP TABLE c (id, v)",
      "SELECT count(*) FROM temp.sqlite_master",
      "EXPLAIN SELECT * FROM w",
      "EXPLAIN DROP TABLE IF EXISTS t#",
      "EXPLAIN QUERY PLAN SELECT * FROM c WHERE id = 1 AND v = 1",
      "SELECT * FROM pragma_table_info('p')",
      "PRAGMA reverse_unordered_selects = ON",
      "COMMIT",
      "nonsense"};
  const auto& statements = random() % 6 == 0 ? others : on_rows;
  std::string sql = statements[random() % statements.size()];
  for (char& c : sql) c = c == '#' ? static_cast<char>('0' + random() % 10) : c;
  return sql;
}

std::vector<std::string> random_commands(std::mt19937& random) {
  std::vector<std::string> commands{
      "CREATE TABLE p (id INTEGER PRIMARY KEY, v); CREATE TABLE c (id REFERENCES p ON DELETE CASCADE, v);"
      "CREATE VIEW w AS SELECT p.v, c.rowid FROM p JOIN c USING (id)"};
  while (commands.size() < 300) {
    commands.push_back(random_statement(random));
    while (random() % 4 == 0) commands.back() += "; " + random_statement(random);
  }
  return commands;
}

TEST_CASE("replicas agree however they batch, restart, restore and answer queries") {
  const unsigned seed = GENERATE(range(0u, 4u));
  CAPTURE(seed);
  std::mt19937 random(seed);
  const std::vector<std::string> commands = random_commands(random);
  const Keys keys = seed % 2 == 0 ? Keys::ignored : Keys::enforced;
  SqliteReplica restarted(keys), mixed(keys), batched(keys);
  for (std::span rest(commands); !rest.empty();) {
    const auto batch = rest.first(std::min<std::size_t>(random() % 12, rest.size()));
    rest = rest.subspan(batch.size());
    for (const std::string& command : batch) {
      restarted.apply({&command, 1});
      restarted.restart();
    }
    if (random() % 10 == 0) {
      mixed.restore_from(restarted);
    } else {
      mixed.apply(batch);
    }
    if (random() % 10 == 0) mixed.restart();
    const std::string query = random_statement(random);
    CAPTURE(query);
    REQUIRE(mixed.query(query) == restarted.query(query));
  }
  batched.apply(commands);
  for (SqliteReplica* replica : {&mixed, &batched}) {
    for (std::size_t i = 0; i < commands.size(); ++i) {
      CAPTURE(i, commands[i]);
      REQUIRE(replica->replies[i] == restarted.replies[i]);
    }
    CHECK(replica->contents() == restarted.contents());
  }
  CHECK(std::ranges::count_if(batched.replies, [](const auto& reply) { return reply.starts_with("200"); }) > 150);
}

TEST_CASE("the commands of a batch share one commit") {
  SqliteReplica replica;
  replica.apply(std::vector<std::string>{"CREATE TABLE t (x)", "SELECT 1"});  // a new connection commits at once
  const auto before = std::filesystem::file_size(replica.file() + "-wal");
  replica.apply(std::vector<std::string>(100, "INSERT INTO t SELECT value FROM json_each('[1]')"));
  CHECK(std::filesystem::file_size(replica.file() + "-wal") - before == 2 * (24 + 4096));  // for "t" and "raft"
  CHECK(replica.query("SELECT count(*) FROM t") == "200 100\n");
}

TEST_CASE("a batch that ends halfway leaves the index of its last committed command") {
  SqliteReplica replica;
  replica.apply(std::vector<std::string>{"CREATE TABLE t (x NOT NULL)"});
  const Bytes insert("INSERT INTO t VALUES (1)");
  std::vector<AppliedCommand> commands;
  for (const Bytes& command : {insert, insert, insert, Bytes("INSERT INTO t VALUES (NULL)"), insert}) {
    commands.emplace_back(LogId{LogIndex{commands.size() + 2}, Term{1}}, command, WallTime(std::chrono::seconds(1)));
  }
  const LogId last{LogIndex{7}, Term{1}};
  commands.emplace_back(last, insert);  // it has no time, so the state machine throws
  ApplyBatch batch(std::move(commands), last);
  CHECK_THROWS_AS(ReplicatedDatabase(replica.file()).apply(batch), std::system_error);
  CHECK(run(::open(replica.file()), "SELECT applied, count(*) FROM raft, t") == "4|3\n");
}

TEST_CASE("each command has its own counters and its own time") {
  check_replies(
      {{"CREATE TABLE t (x)", "200 "},
       {"INSERT INTO t VALUES (1), (2), (3); SELECT changes(), last_insert_rowid(), time()", "200 3|3|00:00:02\n"},
       {"SELECT changes(), last_insert_rowid(), time()", "200 1|0|00:00:03\n"},
       {"SELECT total_changes()", "400 this function could differ between the nodes\n"}});
}

TEST_CASE("a command that fails undoes all its statements and no other command") {
  const Step failure =
      GENERATE(Step{"INSERT OR FAIL INTO t VALUES (3), (1)", "400 UNIQUE constraint failed: t.x\n"},
               Step{"INSERT OR ROLLBACK INTO t VALUES (1)", "400 UNIQUE constraint failed: t.x\n"},
               Step{"INSERT INTO t VALUES (0)", "400 zero\n"},
               Step{"INSERT INTO t (rowid) VALUES (9223372036854775807)", "400 the row id is too high\n"},
               Step{"DROP TABLE t; SELECT * FROM t", "400 no such table: t\n"},
               Step{count_to(1'000'000) + "INSERT INTO t SELECT max(i) FROM n", "400 interrupted\n"});
  check_replies({{"CREATE TABLE t (x UNIQUE);"
                  "CREATE TRIGGER g BEFORE INSERT ON t WHEN new.x = 0 BEGIN SELECT RAISE(ROLLBACK, 'zero'); END",
                  "200 "},
                 {"SELECT 1", "200 1\n"},
                 {"INSERT INTO t VALUES (1)", "200 "},
                 {"INSERT INTO t VALUES (2); " + failure.sql, failure.reply},
                 {"INSERT INTO t VALUES (4); SELECT rowid, x FROM t", "200 1|1\n2|4\n"}});
}

TEST_CASE("the steps of a command do not count for the next one") {
  check_replies(std::vector<Step>(2, {count_to(400'000) + "SELECT max(i) FROM n", "200 400000\n"}));
}

TEST_CASE("a command controls neither the transaction nor the connection") {
  std::vector<Step> steps;
  for (const char* sql : {"COMMIT", "ROLLBACK", "SAVEPOINT s", "ATTACH ':memory:' AS m", "PRAGMA query_only = ON"}) {
    steps.push_back({"SELECT 1", "200 1\n"});
    steps.push_back({sql, "400 not authorized\n"});
  }
  steps.push_back({"VACUUM", "400 cannot VACUUM from within a transaction\n"});
  steps.push_back({"CREATE TABLE pragma_table_info (x)", "200 "});
  steps.push_back({"SELECT 1", "200 1\n"});
  check_replies(steps);
}

TEST_CASE("temporary tables and triggers end with their command") {
  check_replies({{"CREATE TABLE t (x)", "200 "},
                 {"INSERT INTO t VALUES ('main')", "200 "},
                 {"CREATE TEMP TABLE t AS SELECT 'temp'; SELECT * FROM t", "200 temp\n"},
                 {"CREATE TEMP TRIGGER g AFTER INSERT ON t BEGIN DELETE FROM t; END", "200 "},
                 {"INSERT INTO t VALUES ('more'); SELECT * FROM t", "200 main\nmore\n"}});
}

TEST_CASE("the next command does not make up for a violated deferred key") {
  check_replies(
      {{"CREATE TABLE p (id PRIMARY KEY); CREATE TABLE c (id REFERENCES p DEFERRABLE INITIALLY DEFERRED)", "200 "},
       {"INSERT INTO c VALUES (1); INSERT INTO p VALUES (1)", "200 "},
       {"INSERT INTO c VALUES (2)", "400 FOREIGN KEY constraint failed\n"},
       {"INSERT INTO p VALUES (2)", "200 "},
       {"SELECT * FROM c", "200 1\n"}},
      Keys::enforced);
}

TEST_CASE("commands and queries plan with the stored statistics") {
  const std::string select = "SELECT rowid FROM t WHERE a > 0 AND b > 0";
  const std::vector<Step> steps{{"CREATE TABLE t (a, b); CREATE INDEX a ON t (a); CREATE INDEX b ON t (b);"
                                 "INSERT INTO t VALUES (1, 2), (2, 1); ANALYZE t",
                                 "200 "},
                                {"UPDATE sqlite_stat1 SET stat = '1000 1' || iif(idx = 'a', ' unordered', '')", "200 "},
                                {select, "200 2\n1\n"},
                                {"UPDATE sqlite_stat1 SET stat = '1000 1' || iif(idx = 'b', ' unordered', '')", "200 "},
                                {select, "200 1\n2\n"}};
  check_replies(steps);
  SqliteReplica replica;
  for (const Step& step : steps) {
    replica.apply({&step.sql, 1});
    if (step.sql == select) CHECK(replica.query(select) == step.reply);
  }
}

TEST_CASE("a view keeps no collation of the trigger that used it before") {
  check_replies({{"CREATE VIEW v AS SELECT new.x AS y LIMIT 1; CREATE TABLE found (is_equal);"
                  "CREATE TABLE a (x COLLATE NOCASE); CREATE TABLE b (x);"
                  "CREATE TRIGGER a AFTER INSERT ON a BEGIN INSERT INTO found SELECT y = 'A' FROM v; END;"
                  "CREATE TRIGGER b AFTER INSERT ON b BEGIN INSERT INTO found SELECT y = 'A' FROM v; END",
                  "200 "},
                 {"INSERT INTO a VALUES ('a')", "200 "},
                 {"INSERT INTO b VALUES ('a'); SELECT * FROM found", "200 1\n0\n"}});
}

TEST_CASE("a restore changes the schema for commands and queries, but no reply of EXPLAIN") {
  SqliteReplica leader, follower;
  const std::vector<std::string> first{"CREATE TABLE t (x)", "INSERT INTO t VALUES (1)"};
  leader.apply(first);
  follower.apply(first);
  CHECK(follower.query("SELECT * FROM t") == "200 1\n");
  leader.apply(std::vector<std::string>{"ALTER TABLE t ADD y DEFAULT 2", "CREATE TABLE u (x)"});
  follower.restore_from(leader);
  CHECK(follower.query("SELECT * FROM t") == "200 1|2\n");
  const std::vector<std::string> last{"SELECT * FROM t", "EXPLAIN SELECT * FROM t", "EXPLAIN DROP TABLE u"};
  leader.apply(last);
  follower.apply(last);
  CHECK(follower.replies == leader.replies);
  CHECK_THAT(follower.replies.back(), contains_text("SetCookie"));
}

TEST_CASE("a query changes nothing, also not for the next query") {
  SqliteReplica replica;
  replica.apply(std::vector<std::string>{"CREATE TABLE t (x)", "INSERT INTO t VALUES (1)"});
  for (const char* sql : {"DELETE FROM t", "CREATE TEMP TABLE t (x)", "ANALYZE t"}) {
    CHECK(replica.query(sql) == "400 attempt to write a readonly database\n");
    CHECK(replica.query("SELECT x, changes(), last_insert_rowid() FROM t") == "200 1|0|0\n");
  }
}

}  // namespace
}  // namespace libraft::test
