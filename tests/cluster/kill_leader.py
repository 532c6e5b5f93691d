"""The program behind scripts/kill-leader-test.sh, which describes it. Arguments: ROUNDS EVENT true|false."""

import signal
import socket
import statistics
import sys
import time
from contextlib import ExitStack

from harness import Cluster, Node, stays_true, wait_until
from harness.standalone import passes, three_nodes


def run(rounds: int, event: str, has_priorities: bool) -> None:
    times_ms = []
    expected_winners = 0
    with three_nodes("kill-leader") as cluster:
        cluster.write("round0", "written")
        if has_priorities:
            set_priorities(cluster)
        for number in range(1, rounds + 1):
            if has_priorities:
                give_leadership_to_highest(cluster)
            old = cluster.leader()
            old_term = old.status()["term"]
            # Closed connections begin at most one election in a quarter of an election timeout (decision 18).
            stays_true(lambda: old.status().get("term") == old_term, f"{old.name} is in term {old_term}",
                       int(old.env.get("KV_ELECTION_TIMEOUT_MS", 1000)) / 1000 / 2)
            times_ms.append(replace_leader(cluster, old, event, f"round{number}"))
            new = cluster.leader()
            term = new.status()["term"]
            assert new is not old, f"the other nodes still name the old {old.name} as their leader"
            assert term > old_term, f"the new leader's term {term} is not above {old_term}"
            expected_winners += new is cluster.others(old)[-1] and term == old_term + 1
            print(f"round {number}: {new.name} leads after {old.name}, in term {term}, and accepted a write after "
                  f"{times_ms[-1]:.0f} ms")
            if event == "kill":
                old.spawn()
                old.wait_serving()
            elif event == "pause":
                old.resume()
            cluster.wait_converged()
        for node in cluster.nodes:
            node.check_values({f"round{number}": "written" for number in range(rounds + 1)})
    print(f"time until the next write: shortest {min(times_ms):.0f} ms, "
          f"median {statistics.median_low(times_ms):.0f} ms, longest {max(times_ms):.0f} ms")
    if has_priorities:
        print(f"the survivor with the highest priority won {expected_winners} of {rounds} first elections")
    print(f"PASS: {rounds} leaders replaced, every acknowledged write is on all nodes")


def set_priorities(cluster: Cluster) -> None:
    for priority in (3, 2):
        body = {"id": f"n{priority}", "priority": priority}
        wait_until(lambda: cluster.leader().admin("POST", "/raft/attributes", body).status == 200,
                   "the leader accepts a priority", cluster.timeout_s)
    cluster.wait_converged()


def give_leadership_to_highest(cluster: Cluster) -> None:
    """Any other leader would hand over by itself, after a wait that grows, and so in the middle of a round."""
    leader = cluster.leader()
    if leader.name != "n3":
        leader.admin("POST", "/raft/transfer", {"to": "n3"})  # may be refused, if it has just begun to hand over
    wait_until(lambda: cluster.leader().name == "n3", "n3 leads, which has the highest priority", cluster.timeout_s)
    cluster.wait_converged()


def replace_leader(cluster: Cluster, leader: Node, event: str, key: str) -> float:
    """Lets the event happen, and returns the milliseconds until another node has acknowledged a write."""
    with ExitStack() as stack:
        transfer = None
        begin = time.monotonic()
        if event == "kill":
            leader.send_signal(signal.SIGKILL)
        elif event == "pause":
            leader.pause()
        else:
            transfer = stack.enter_context(send(leader, leader.address.raft_port, "POST /raft/transfer", "{}"))
        try:
            # A failover can be shorter than the usual interval.
            wait_until(lambda: any(accepts_write(node, key) for node in cluster.others(leader)),
                       "another node accepts a write", cluster.timeout_s, interval_s=0.001)
        except AssertionError:
            if transfer:
                print(f"The leader answered: {transfer.recv(4096).decode()}", file=sys.stderr)
            raise
        took_ms = (time.monotonic() - begin) * 1000
    if event == "kill":
        leader.wait_exit()  # only now, because it polls, which would add to the time
    return took_ms


def accepts_write(node: Node, key: str) -> bool:
    try:
        with send(node, node.address.client_port, "PUT /set", f'{{"key":"{key}","value":"written"}}') as connection:
            return connection.recv(4096).startswith(b"HTTP/1.1 200 ")
    except OSError:
        return False


def send(node: Node, port: int, request: str, body: str) -> socket.socket:
    """Sends a request without http.client, whose processor time would add to the result."""
    connection = socket.create_connection((node.address.host, port), node.request_timeout_s)
    connection.sendall(f"{request} HTTP/1.1\r\nHost: localhost\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())
    return connection


if __name__ == "__main__":
    sys.exit(0 if passes(lambda: run(int(sys.argv[1]), sys.argv[2], has_priorities=sys.argv[3] == "true")) else 1)
