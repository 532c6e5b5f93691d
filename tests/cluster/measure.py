"""The program behind scripts/measure.sh, which describes it. Arguments: MEASUREMENT RUNS WRITES."""

import re
import statistics
import subprocess
import sys
import time
from dataclasses import dataclass
from pathlib import Path

from harness import Node, wait_until
from harness.standalone import passes, three_nodes

CATCH_UP_LIMIT_MS = 10_000
READS = 20_000


@dataclass(frozen=True)
class WriteCost:
    median_us: float
    file_bytes: float
    disk_bytes: float


def put_cost(runs: int) -> None:
    ratios = []
    for _ in range(runs):
        with three_nodes("put-cost", {"RAFT_SNAPSHOT_THRESHOLD": "1000000"}) as cluster:
            leader = cluster.leader()
            leader.write_all(numbered(1, 1000))
            early = cost_of_writes(leader, numbered(1001, 2000))
            leader.write_all(numbered(2001, 19_000))
            late = cost_of_writes(leader, numbered(19_001, 20_000))
        ratios.append(late.median_us / early.median_us)
        print(f"median of writes 1001-2000: {early.median_us:.0f} us, of 19001-20000: {late.median_us:.0f} us, "
              f"ratio {ratios[-1]:.2f}; files grew by {early.file_bytes:.1f} and {late.file_bytes:.1f} bytes a write; "
              f"the leader wrote {early.disk_bytes:.0f} and {late.disk_bytes:.0f} bytes a write to the disk")
    print(f"median ratio of {runs} runs: {statistics.median_low(ratios):.2f}")


def numbered(first: int, last: int) -> dict[str, str]:
    return {f"key-{number:06}": f"value-{number:06}" for number in range(first, last + 1)}


def cost_of_writes(leader: Node, values: dict[str, str]) -> WriteCost:
    def file_bytes() -> int:
        return sum(map(len, leader.files().values()))

    def disk_bytes() -> int:
        counters = Path(f"/proc/{leader.pid}/io")  # not every kernel has them
        return int(re.findall(r"(?m)^write_bytes: (\d+)", counters.read_text())[0]) if counters.exists() else 0

    in_files, on_disk = file_bytes(), disk_bytes()
    median_s = statistics.median_low(leader.write_all(values))
    return WriteCost(median_s * 1e6, (file_bytes() - in_files) / len(values), (disk_bytes() - on_disk) / len(values))


def catch_up(writes: int) -> None:
    with three_nodes("catch-up", {"RAFT_SNAPSHOT_THRESHOLD": "50"}) as cluster:
        leader, down = cluster.leader(), cluster.followers()[0]
        down.kill()
        leader.write_all(numbered(1, writes))
        with cluster.workload(cluster.awake()) as load:
            wait_until(load.count_acknowledged, "a write is acknowledged", 10)
            target: int = leader.status()["commitIndex"]
            before = load.count_acknowledged()
            down.spawn()
            begin = time.monotonic()
            wait_until(lambda: int(down.status().get("lastApplied", 0)) >= target, f"{down.name} has caught up")
            took_ms = round((time.monotonic() - begin) * 1000)
            written = load.count_acknowledged() - before
            snapshots = down.status()["snapshotsInstalled"]
        print(f"{down.name} caught up with {target} entries in {took_ms} ms, with {snapshots} snapshots installed, "
              f"while {written} writes were acknowledged")
        cluster.wait_converged()
        assert took_ms <= CATCH_UP_LIMIT_MS, f"catching up took {took_ms} ms, more than {CATCH_UP_LIMIT_MS} ms"
        assert snapshots >= 1, f"{down.name} caught up without a snapshot"
        assert written >= 1, f"no write was acknowledged while {down.name} caught up"


def read_cost() -> None:
    with three_nodes("read-cost") as cluster:
        cluster.write("name", "value")
        leader = cluster.leader()
        own, forwarded = (cost_of_reads(leader, reader=node) for node in (leader, cluster.followers()[0]))
    print(f"processor time of the leader: {own} ticks for its own reads, {forwarded} for those of a follower, "
          f"ratio {forwarded / own:.2f}")


def cost_of_reads(leader: Node, *, reader: Node) -> int:
    """Returns the processor time of the leader, in ticks, while the reader answers 64 clients."""
    def ticks() -> int:
        user, system = Path(f"/proc/{leader.pid}/stat").read_text().rpartition(")")[2].split()[11:13]
        return int(user) + int(system)

    before = ticks()
    # Threads of Python are too slow to keep 64 reads in flight, and the result depends on how many share a round.
    statuses = subprocess.run(
        ["curl", "-sZ", "--noproxy", "*", "--parallel-max", "64", "-o", "/dev/null", "-w", "%{http_code}\n",
         f"{reader.url}/get?key=name&consistency=linearizable&number=[1-{READS}]"], capture_output=True, text=True)
    answered = statuses.stdout.split().count("200")
    assert answered == READS, f"{reader.name} answered {answered} of {READS} reads"
    return ticks() - before


def measure(what: str, runs: str, writes: str) -> None:
    if what == "put-cost":
        put_cost(int(runs))
    elif what == "catch-up":
        catch_up(int(writes))
    else:
        read_cost()


if __name__ == "__main__":
    sys.exit(0 if passes(lambda: measure(*sys.argv[1:])) else 1)
