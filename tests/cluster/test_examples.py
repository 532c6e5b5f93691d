"""The examples work as their documents say, and lose nothing when the leader is killed."""

import re

import pytest

from harness import documents, fetch, wait_until

pytestmark = pytest.mark.serial  # their ports are fixed

NUMBERS = (1, 2, 3)


class Service:
    """Three processes of an example, whose pages are at `port` + 1 to `port` + 3."""

    def __init__(self, shell, program, port):
        shell.need(program)
        self.shell, self.program, self.port, self.running = shell, program, port, {}
        self.start(*NUMBERS)

    def start(self, *numbers):
        self.running |= {number: self.shell.start(self.program, number) for number in numbers}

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
        section = documents.read("examples.md").partition(f"\n## {heading}")[2].partition("\n## ")[0]
        assert documents.follow(section, self.shell.bash) > 0


def test_the_counter_of_the_readme_survives_the_kill_of_each_leader(shell):
    def start(number):
        nodes[number] = shell.start("counter", number)
        nodes[number].wait_printed("Press Enter to count.\n")

    def count():
        """Presses Enter on each node. Returns the one that counts, and the value."""
        for number, node in nodes.items():
            seen = len(node.output())
            node.stdin.write(b"\n")
            answer = wait_until(lambda: re.match(".*\n", node.output()[seen:]), f"node {number} answers")[0]
            if counted := re.search(r"counted to (\d+)", answer):
                return number, int(counted[1])

    shell.need("counter")
    nodes = {}
    for number in NUMBERS:
        start(number)
    leader, value = wait_until(count, "a node counts")
    assert value == 1
    for _ in range(3):
        killed, before = leader, value
        nodes.pop(killed).crash()
        leader, value = wait_until(count, "a node counts")
        assert value > before  # a command without a confirmation may have been counted too
        start(killed)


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
    token = wait_until(lambda: re.fullmatch(r"\d+", ask("acquire", "boat zoro 60")), "the short lock ends")[0]
    assert int(token) > int(short)
    assert ask("renew", f"boat {short}") == "this token does not hold the lock"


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
