"""The examples work as their documents say, and lose nothing when the leader is killed."""

import json
import os
import re
import shutil
import socket
import sqlite3
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pytest

from harness import documents, fetch, wait_until

pytestmark = pytest.mark.serial  # their ports are fixed

NUMBERS = (1, 2, 3)


class Service:
    """Three processes of an example, whose pages are at `port` + 1 to `port` + 3."""

    def __init__(self, shell, program, port, *options, first=NUMBERS):
        shell.need(program)
        self.shell, self.program, self.port, self.running = shell, program, port, {}
        self.options = options
        self.start(*first)

    def start(self, *numbers):
        self.running |= {number: self.shell.start(self.program, number, *self.options) for number in numbers}

    def kill(self, *numbers):
        for number in numbers:
            self.running.pop(number).crash()

    def post(self, number, path, text):
        return fetch("POST", f"http://127.0.0.1:{self.port + number}/{path}", text.encode())

    def status(self, number):
        reply = fetch("GET", f"http://127.0.0.1:{self.port + number}/raft/status")
        return reply.json if reply.status == 200 else {}

    def leader(self):
        def agreed_leader():
            statuses = {number: self.status(number) for number in self.running}
            if len({(status.get("term"), status.get("leaderId")) for status in statuses.values()}) == 1:
                return next((number for number, status in statuses.items() if status.get("state") == "leader"), None)

        return wait_until(agreed_leader, f"the nodes of {self.program} agree on a leader")

    def follow_guide(self, heading):
        self.leader()
        self.run_commands(heading)

    def run_commands(self, heading):
        section = documents.read("using/examples.md").partition(f"\n## {heading}")[2].partition("\n## ")[0]
        assert documents.follow(section, self.shell.bash) > 0


def test_the_counter_of_the_readme_neither_loses_nor_repeats_a_count_when_nodes_are_killed(shell):
    def start(number):
        nodes[number] = shell.start("counter", number)
        nodes[number].wait_printed("Press Enter to count.\n")

    def counts_of(node):
        return [int(value) for value in re.findall(r"counted to (\d+)", node.output())]

    shell.need("counter")
    nodes, counted = {}, []
    for number in NUMBERS:
        start(number)
    nodes[1].stdin.write(b"\n")
    wait_until(lambda: counts_of(nodes[1]), "the cluster begins")
    for killed in NUMBERS * 2:  # the leader is among them
        others = [nodes[number] for number in NUMBERS if number != killed]
        wanted = [len(counts_of(node)) + 50 for node in others]
        for node in others:
            node.stdin.write(b"\n" * 50)
        counted += counts_of(nodes[killed])
        nodes[killed].crash()
        wait_until(lambda: [len(counts_of(node)) for node in others] == wanted, "the other nodes count")
        start(killed)
    counted += [value for node in nodes.values() for value in counts_of(node)]
    assert sorted(counted) == list(range(1, 602))


def test_a_lock_survives_the_leader_and_ends_unless_it_is_renewed(shell):
    def ask(action, text):
        leader = service.leader()
        return service.post(min(set(service.running) - {leader}), action, text).text.strip()

    service = Service(shell, "lock_service", 8010)
    service.follow_guide("A lock service")
    held, short = ask("acquire", "ship luffy 3600"), ask("acquire", "boat nami 1")
    service.kill(service.leader())
    assert ask("acquire", "ship zoro 9") == "held by luffy"
    assert ask("renew", f"ship {held}") == "done"
    assert ask("wait", "boat") == "free"
    token = wait_until(lambda: re.fullmatch(r"\d+", ask("acquire", "boat zoro 60")), "zoro gets the lock")[0]
    assert int(token) > int(short)
    assert ask("renew", f"boat {short}") == "this token does not hold the lock"
    assert ask("acquire", "raft usopp 1").isdigit()
    assert ask("wait", "raft") == "free"
    assert ask("acquire", "raft robin 60").isdigit()


def test_a_client_that_waits_for_a_lock_on_a_node_without_a_quorum_is_sent_away(shell):
    service = Service(shell, "lock_service", 8010)
    leader = service.leader()
    assert service.post(leader, "acquire", "ship luffy 3600").text.strip().isdigit()
    with socket.create_connection(("127.0.0.1", 8010 + leader), timeout=60) as waiter:
        waiter.sendall(b"POST /wait HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: 4\r\n\r\nship")
        assert service.post(leader, "acquire", "ship zoro 9").text.strip() == "held by luffy"
        service.kill(*(set(NUMBERS) - {leader}))
        assert waiter.recv(4096).startswith(b"HTTP/1.1 503")


def test_the_database_refuses_unsafe_statements_and_survives_kills(shell):
    def execute(statement):
        return service.post(leader, "execute", statement)

    def has_all(number):
        return service.post(number, "query", "SELECT count(*), max(born) FROM people").text.strip() == "1302|1969"

    service = Service(shell, "replicated_sqlite", 8020)
    service.follow_guide("A replicated")
    leader = killed = service.leader()
    # Statements that could stop all nodes, or let their data differ.
    assert execute("CREATE TABLE t (x REFERENCES raft (applied))").text.strip() == ""
    assert "too high" in execute("INSERT INTO t (rowid) VALUES (9223372036854775807)").text
    assert "not authorized" in execute("CREATE TABLE u (i INTEGER PRIMARY KEY AUTOINCREMENT)").text
    assert "not authorized" in execute("UPDATE raft SET applied = 0").text
    assert "could differ" in execute("SELECT fts3_tokenizer('simple')").text
    assert "could differ" in execute("CREATE TABLE d (x DEFAULT (random())); INSERT INTO d DEFAULT VALUES").text
    assert "not authorized" in execute("CREATE VIRTUAL TABLE f USING fts5 (x)").text
    for table in ("dbstat", "sqlite_stmt", "pragma_database_list"):
        assert execute(f"SELECT * FROM {table}").status == 400
    assert execute("SELECT sum(value), upper('a'), date() = current_date FROM json_each('[1, 2]')").text == "3|A|1\n"
    plan = execute("EXPLAIN SELECT * FROM json_each('[1]')").text
    assert "VOpen" in plan and "vtab:" not in plan
    assert execute("CREATE TABLE a (x); ALTER TABLE a RENAME TO b; ALTER TABLE b ADD y; DROP TABLE b").status == 200
    assert execute("INSERT INTO t VALUES (1)").text.strip() == ""

    service.kill(killed)
    leader = service.leader()
    for _ in range(1300):  # more commands than the log keeps, so that the killed node gets a snapshot
        assert execute("INSERT INTO people VALUES ('Linus', 1969)").status == 200
    service.start(killed)
    wait_until(lambda: has_all(killed), "the killed node has all rows")
    assert service.status(killed)["snapshotsInstalled"] > 0
    assert all(map(has_all, NUMBERS))
    service.kill(*NUMBERS)
    service.start(*NUMBERS)
    wait_until(lambda: has_all(killed), "the node has all rows after a restart")


def test_the_database_is_private_and_a_damaged_one_stops_its_node(shell):
    def damage(number, change):
        service.kill(number)
        file = shell.cwd / f"sqlite-{number}.db"
        with closing(sqlite3.connect(file)) as database:
            database.execute("PRAGMA wal_checkpoint(TRUNCATE)")
        file.write_bytes(change(file.read_bytes()))

    def has_noted_its_digest(number):
        with closing(sqlite3.connect(shell.cwd / f"sqlite-{number}.db")) as database:
            return database.execute("SELECT applied = application_id FROM raft, pragma_application_id").fetchone()[0]

    service = Service(shell, "replicated_sqlite", 8020)
    assert service.post(service.leader(), "execute", "CREATE TABLE t (x); INSERT INTO t VALUES ('luffy')").status == 200
    for number in NUMBERS:
        wait_until(lambda: service.post(number, "query", "SELECT x FROM t").text == "luffy\n", "it has the row")
    assert {file.stat().st_mode & 0o077 for file in shell.cwd.glob("sqlite-*.db*")} == {0}

    wait_until(lambda: has_noted_its_digest(3), "the node has taken a digest after its last command")
    damage(3, lambda data: data.replace(b"luffy", b"fluff"))
    assert "rows have changed" in shell.run("replicated_sqlite", 3, status=1)

    with closing(sqlite3.connect(shell.cwd / "sqlite-3.db")) as database:
        database.execute("PRAGMA application_id = 0")  # as if the node had ended before that digest
    service.start(3)
    wait_until(lambda: service.status(3).get("failure"), "the others contradict the damaged value")
    assert service.post(3, "query", "SELECT x FROM t").status == 503

    damage(2, lambda data: data[:-4096] + bytes(4096))
    assert "start this node with --join" in shell.run("replicated_sqlite", 2, status=1)


def test_a_node_serves_no_value_that_was_damaged_while_it_ran(shell):
    service = Service(shell, "replicated_sqlite", 8020)
    leader = service.leader()
    hit = next(number for number in NUMBERS if number != leader)
    assert service.post(leader, "execute", "CREATE TABLE t (x); INSERT INTO t VALUES ('luffy')").status == 200
    wait_until(lambda: service.post(hit, "query", "SELECT x FROM t").text == "luffy\n", "it has the row")
    with open(shell.cwd / f"sqlite-{hit}.db-wal", "r+b") as file:
        file.seek(file.read().rindex(b"luffy"))
        file.write(b"fluff")

    assert service.post(leader, "execute", "CREATE TABLE u (x)").status == 200  # no cache has the row afterwards
    assert service.post(hit, "query", "SELECT x FROM t").status != 200
    assert service.running[hit].wait(timeout=60) == 1
    assert f"sqlite-{hit}.db is damaged" in service.running[hit].output()
    assert "start this node with --join" in shell.run("replicated_sqlite", hit, status=1)
    assert service.post(leader, "query", "SELECT x FROM t").text == "luffy\n"


def test_the_database_starts_from_an_ordinary_file_and_leaves_it_unchanged(shell):
    def run_import(name, status=1):
        return shell.run("replicated_sqlite", "--import", name, status=status)

    def contents():
        return [(shell.cwd / name).read_bytes() for name in ("old.db", "old.db-wal")]

    def all_have(rows):
        return all(service.post(number, "query", "SELECT rowid, x FROM t").text == rows for number in NUMBERS)

    shell.need("replicated_sqlite")
    with closing(sqlite3.connect(shell.cwd / "live.db")) as live:
        live.executescript("PRAGMA page_size = 1024; PRAGMA journal_mode = WAL; CREATE TABLE t (x);"
                           "INSERT INTO t (rowid, x) VALUES (7, 'old')")
        for suffix in ("", "-wal"):  # as after a crash, the row is only in the second file
            shutil.copy(shell.cwd / f"live.db{suffix}", shell.cwd / f"old.db{suffix}")
        live.executescript("CREATE TABLE Raft (x)")
    before = contents()
    assert "no table with the name raft" in run_import("live.db")
    assert "missing.db: unable to open" in run_import("missing.db")
    assert "not a database" in run_import("old.db-wal")
    run_import("old.db", status=0)
    assert "has data already" in run_import("old.db")
    assert contents() == before

    service = Service(shell, "replicated_sqlite", 8020, "--join")
    wait_until(lambda: service.status(1).get("mayFail") == 1, "the other nodes are voters")
    assert service.post(3, "execute", "INSERT INTO t VALUES ('new')").status == 200
    wait_until(lambda: all_have("7|old\n8|new\n"), "all nodes have both rows")


def test_the_import_names_each_part_that_would_not_work_as_in_sqlite(shell):
    shell.need("replicated_sqlite")
    for number, (sql, problem) in enumerate([
            ("CREATE TABLE t (i INTEGER PRIMARY KEY AUTOINCREMENT)", "t: it has AUTOINCREMENT"),
            ("CREATE VIRTUAL TABLE t USING fts5 (x)", "t: it is a virtual table"),
            ("CREATE TABLE t (x DEFAULT (hex(randomblob(8))))", "t: .*randomblob"),
            ("CREATE TABLE t (x CHECK (x != random()))", "t: .*random"),
            ("CREATE TABLE t (x CHECK (own(x)))", "own"),
            ("CREATE TABLE t (x COLLATE own)", "collation sequence: own"),
            ("CREATE TABLE t (x, y); CREATE TRIGGER g AFTER UPDATE OF y ON t BEGIN SELECT own(1); END", "t: .*own"),
            ("CREATE VIEW v AS SELECT sqlite_version()", "v: .*sqlite_version"),
            ("CREATE VIEW v AS SELECT * FROM dbstat", "v: .*dbstat"),
            ("CREATE VIEW v AS SELECT * FROM pragma_database_list", "v: not authorized"),
            ('CREATE TABLE "a ""b" (raft)', 'a "b: .*raft is prohibited'),
            ("CREATE TABLE t (x REFERENCES gone)", "t: .*gone"),
            ("CREATE TABLE p (x PRIMARY KEY); CREATE TABLE t (x REFERENCES p); INSERT INTO t VALUES (1)",
             "t: a row violates a foreign key"),
            (f"CREATE TABLE t (x); INSERT INTO t (rowid) VALUES ({2**63 - 1})", "t: a row has the highest id"),
            ("CREATE TABLE t AS SELECT zeroblob(6000000), zeroblob(4000000)", "t: a row has 10000000 bytes or more"),
            ("CREATE TABLE t (x, y); CREATE INDEX i ON t (x); INSERT INTO t VALUES (1, 2); PRAGMA writable_schema = ON;"
             "UPDATE sqlite_master SET sql = 'CREATE INDEX i ON t (y)' WHERE name = 'i'", "missing from index i")]):
        with closing(sqlite3.connect(shell.cwd / f"{number}.db")) as old:
            old.create_function("own", 1, abs)
            old.create_collation("own", lambda *_: 0)
            old.executescript(sql)
        assert re.search(problem, shell.run("replicated_sqlite", "--import", f"{number}.db", status=1)), sql
        assert not (shell.cwd / "sqlite-1").exists()


def test_the_triggers_and_foreign_keys_of_an_imported_file_work_on_all_nodes(shell):
    def execute(statement):
        return service.post(2, "execute", statement)

    shell.need("replicated_sqlite")
    with closing(sqlite3.connect(shell.cwd / "old.db")) as old:
        old.executescript("""
            CREATE TABLE ships (name TEXT PRIMARY KEY, built DEFAULT CURRENT_TIMESTAMP) WITHOUT ROWID;
            CREATE TABLE crew (name COLLATE NOCASE CHECK (name != ''), ship REFERENCES ships ON DELETE CASCADE,
                               initial AS (substr(name, 1, 1)));
            CREATE TABLE cargo (ship REFERENCES ships DEFERRABLE INITIALLY DEFERRED);
            CREATE VIEW roll AS SELECT name, ship FROM crew;
            CREATE TRIGGER hire INSTEAD OF INSERT ON roll BEGIN
              INSERT OR IGNORE INTO ships (name) VALUES (new.ship); INSERT INTO crew VALUES (new.name, new.ship); END;
            INSERT INTO roll VALUES ('luffy', 'merry'); UPDATE crew SET rowid = 7;
            CREATE TABLE former (i INTEGER PRIMARY KEY AUTOINCREMENT); DROP TABLE former; ANALYZE""")
    shell.run("replicated_sqlite", "--import", "old.db")
    service = Service(shell, "replicated_sqlite", 8020, "--join")
    wait_until(lambda: service.status(1).get("mayFail") == 1, "the other nodes are voters")
    assert execute("INSERT INTO roll VALUES ('nami', 'sunny'); DELETE FROM ships WHERE name = 'merry'").status == 200
    for statement in ("INSERT INTO crew VALUES ('zoro', 'lost')", "INSERT INTO cargo VALUES ('lost')"):
        assert execute(statement).text == "FOREIGN KEY constraint failed\n"
    assert "not authorized" in execute("CREATE TABLE u (i INTEGER PRIMARY KEY AUTOINCREMENT)").text
    assert execute("CREATE TABLE t (x REFERENCES raft (applied))").status == 200
    assert execute("INSERT INTO cargo VALUES ('sunny')").status == 200, "that key stops no node"
    for number in NUMBERS:
        assert service.post(number, "query", "SELECT rowid, * FROM crew").text == "8|nami|sunny|n\n"


def test_empty_nodes_that_start_before_the_imported_one_join_it(shell):
    with closing(sqlite3.connect(shell.cwd / "old.db")) as old:
        old.executescript("CREATE TABLE t (x); INSERT INTO t VALUES ('old')")
    service = Service(shell, "replicated_sqlite", 8020, first=(2, 3))
    wait_until(lambda: service.status(2).get("abstention", "").endswith("node 1"), "the empty nodes wait for node 1")
    shell.run("replicated_sqlite", "--import", "old.db")
    service.start(1)

    wait_until(lambda: all(service.post(number, "query", "SELECT x FROM t").text == "old\n" for number in NUMBERS),
               "all nodes have the imported row")


def test_the_sharded_store_spreads_its_keys_and_leaders_and_survives_kills(shell):
    def raftctl(*words):
        return shell.attempt("raftctl", "--endpoints", "127.0.0.1:8031,127.0.0.1:8032", *words)

    def leads():
        done = raftctl("groups", "-o", "json")
        return done.returncode == 0 and [host["leads"] for host in json.loads(done.stdout)["hosts"]]

    def ask(method, number, key, value=""):
        return fetch(method, f"http://127.0.0.1:{8030 + number}/values?key={key}", value.encode(), timeout_s=15)

    def has_all(number):
        return all(ask("GET", number, key).text == value + "\n" for key, value in values.items())

    shell.need("raftctl")
    service = Service(shell, "sharded", 8030)
    wait_until(lambda: leads() == [20, 20, 20], "each node leads a third of the groups", interval_s=0.1)
    service.run_commands("A sharded store")
    values = {f"key{number}": f'a "value" \\ {number}' for number in range(60)}
    assert len({ask("PUT", 1, key, value).text for key, value in values.items()}) > 30
    assert ask("DELETE", 2, "color").status == 200 and ask("GET", 3, "color").status == 404
    assert ask("GET", 1, "").status == 400

    assert "All groups are healthy." in raftctl("groups").stdout
    assert "2 leads in term" in raftctl("status", "--group", 5).stdout
    assert "Name one with --group" in raftctl("status").stderr
    assert "is not a member of this group" in raftctl("status", "--group", 61).stderr
    assert raftctl("groups", "--group", 1).returncode == 2

    service.kill(1)
    wait_until(lambda: has_all(2), "the other nodes serve all groups")
    report = raftctl("groups", "--limit", 1)
    assert report.returncode == 1 and "Host 1 does not answer at http://127.0.0.1:8031." in report.stdout
    line = r"\n\nHost 1 does not answer at \S* 60 groups miss it, such as .*: node 1 does not answer.$"
    wait_until(lambda: re.search(line, raftctl("groups").stdout), "the dead host takes one line", interval_s=0.1)
    service.start(1)
    assert service.running.pop(2).stop() == 0
    service.kill(3)
    service.start(2, 3)
    wait_until(lambda: has_all(1), "the nodes have all values after a restart")


def test_a_follower_that_has_no_room_to_restore_a_snapshot_catches_up_when_its_volume_has_grown(shell, sandbox):
    def execute(text):
        assert service.post(leader, "execute", text).status == 200

    def resize(size_mib):
        sandbox.run("mount", "-o", f"remount,size={size_mib}m", str(volume))

    service = Service(shell, "replicated_sqlite", 8020)
    leader = service.leader()
    small = next(number for number in NUMBERS if number != leader)
    execute("CREATE TABLE bulk AS SELECT 1 AS b")
    wait_until(lambda: service.post(small, "query", "SELECT count(*) FROM bulk").text == "1\n", "the table arrives")
    service.kill(small)
    absent_at = service.status(leader)["lastLogIndex"]
    volume = sandbox.volume(shell.cwd / "volume", size_mib=100)
    sandbox.run("sh", "-c", f"mv {shell.cwd}/sqlite-{small}* {volume}")
    for spare in volume.glob("*/*.wal.tmp"):  # the node would free it
        spare.unlink()

    execute("INSERT INTO bulk VALUES (zeroblob(900000))")
    for _ in range(3):
        execute("INSERT INTO bulk SELECT b FROM bulk WHERE b != 1")  # doubles the data, up to 7 MB
    # The leader keeps its log for a follower that has answered within the election timeout.
    service.running[leader].wait_printed(f"node {small} at 127.0.0.1:{7020 + small} has not answered")
    with ThreadPoolExecutor(8) as clients:  # the example takes a snapshot after 1000 entries
        list(clients.map(execute, ["SELECT 1"] * 1000))
    wait_until(lambda: service.status(leader)["logBaseIndex"] > absent_at + 1, "the leader compacts its log")

    resize((shutil.disk_usage(volume).used >> 20) + 10)  # for the transfer, but not for a second copy
    shell.cwd = volume
    service.start(small)
    service.running[small].wait_printed("no space to restore a snapshot")
    wait_until(lambda: service.status(small).get("impairment") == "no_space", "the follower reports its volume")
    execute("INSERT INTO bulk VALUES (2)")
    resize(100)
    wait_until(lambda: service.post(small, "query", "SELECT count(*) FROM bulk").text == "10\n", "it catches up")
    assert "never committed" not in service.running[small].output()


@pytest.mark.parametrize("reader", ["stalls", "exits"])
def test_a_service_elects_a_leader_whatever_the_reader_of_its_stderr_does(shell, reader):
    shell.need("lock_service")
    pipe = shell.cwd / "stderr"
    os.mkfifo(pipe)
    wrapper = shell.cwd / "piped"
    wrapper.write_text(f'#!/bin/sh\nexec lock_service "$@" 2>{pipe}\n')
    wrapper.chmod(0o700)
    with open(os.open(pipe, os.O_RDONLY | os.O_NONBLOCK), "rb") as source:
        service = Service(shell, wrapper, 8010)
        first = service.leader()
        if reader == "exits":
            source.close()
        else:
            with open(os.open(pipe, os.O_WRONLY | os.O_NONBLOCK), "wb", buffering=0) as sink:
                while sink.write(b"."):
                    pass
        service.kill(first)
        leader = service.leader()
        assert service.post(leader, "acquire", "door me 60").status == 200
        if reader == "exits":
            wait_until(lambda: re.search(r"^libraft_log_lines_dropped_total [1-9]",
                                         fetch("GET", f"http://127.0.0.1:{8010 + leader}/metrics").text, re.M),
                       "the leader counts the lines that it could not write")
