"""The program behind scripts/chaos.sh, which describes it. Arguments: ROUNDS WRITERS SEED CHECKER KEEP-FOLDER."""

import random
import signal
import sys
import time
from collections import Counter
from pathlib import Path

from harness import Cluster, wait_until
from harness.standalone import passes, three_nodes
from harness.workload import Workload

WRITES_PER_ROUND = 50
ROUND_TIMEOUT_S = 10.0
PACE_S = 0.02
PATIENCE_S = 0.5  # shorter than most pauses


def run(rounds: int, writers: int, seed: int, checker: Path, keep: Path | None) -> None:
    draw = random.Random(seed)
    with three_nodes("chaos") as cluster:
        first = cluster.nodes[0]
        print(f"chaos: {rounds} rounds, {writers} writers, seed {seed}, nodes from {first.address.host} "
              f"with {first.env['KV_STORAGE']} and {first.env['KV_TRANSPORT']}")
        with Workload(cluster.nodes, seed, clients=writers, pace_s=PACE_S, patience_s=PATIENCE_S) as load:
            wait_until(load.count_acknowledged, "a write is acknowledged before the first round", cluster.timeout_s)
            quiet = sum(run_round(cluster, load, draw, number) < WRITES_PER_ROUND for number in range(1, rounds + 1))
        cluster.timeout_s = 60.0
        try:
            for node in cluster.nodes:
                node.wait_serving()
            cluster.check(load, cluster.nodes, checker)
        finally:
            if keep:
                save(load, keep)
        assert len(load.sent) == writers, f"only {len(load.sent)} of {writers} writers sent a write"
        outcomes = Counter(write.outcome for write in load.writes())
        print(f"acknowledged {outcomes['ok']}, unknown {outcomes['unknown']}, refused {outcomes['failed']}, lost 0")
        print(f"rounds with fewer than {WRITES_PER_ROUND} acknowledged writes: {quiet} of {rounds}")
        assert quiet * 10 <= rounds, f"more than one round in ten had fewer than {WRITES_PER_ROUND} acknowledged writes"
    print(f"PASS: {rounds} rounds with {writers} writers. No acknowledged write was lost, and the history is "
          f"linearizable (seed {seed})")


def run_round(cluster: Cluster, load: Workload, draw: random.Random, number: int) -> int:
    """Returns the number of writes that were acknowledged during the round."""
    before = load.count_acknowledged()
    faults = disturb(cluster, draw, victim_count=2 if number % 3 == 0 else 1)
    deadline = time.monotonic() + ROUND_TIMEOUT_S
    wait_until(lambda: load.count_acknowledged() >= before + WRITES_PER_ROUND or time.monotonic() >= deadline,
               "the round ends", interval_s=0.05)
    for node in cluster.nodes:
        assert node.is_running, f"{node.name} exited with status {node.unclaimed_exit} in round {number}"
    acknowledged = load.count_acknowledged() - before
    print(f"round {number}: {faults} - {acknowledged} acknowledged")
    return acknowledged


def disturb(cluster: Cluster, draw: random.Random, victim_count: int) -> str:
    """Kills and restarts nodes, and returns a description. Each sleep is the duration of a fault."""
    *victims, bystander = draw.sample(cluster.nodes, victim_count + 1)
    kills_again, pauses = draw.random() < 0.25, draw.random() < 0.25
    faults = "kill -9 of " + " ".join(victim.name for victim in victims)
    for victim in victims:
        victim.send_signal(signal.SIGKILL)
    if pauses:
        bystander.pause()
    for victim in victims:
        victim.wait_exit()
    time.sleep(draw.uniform(0, 0.8))
    for victim in victims:
        victim.spawn()
        time.sleep(draw.uniform(0, 0.2))
    if kills_again:
        victims[0].kill()
        victims[0].spawn()
        faults += f" and again of {victims[0].name} while it restarts"
    if pauses:
        time.sleep(draw.uniform(0.2, 1.4))
        bystander.resume()
        faults += f" with {bystander.name} paused"
    return faults


def save(load: Workload, folder: Path) -> None:
    files = {"operations": [done.line() for done in load.history],
             "history": [f"{write.client} {write.key} {write.value} {write.outcome} {write.index}"
                         for write in load.writes()]}
    for name, content in load.contents.items():
        files[f"content.{name}"] = [f"{key} {value or '-'}" for key, value in content.items()]
    folder.mkdir(parents=True, exist_ok=True)
    for name, lines in files.items():
        (folder / name).write_text("".join(line + "\n" for line in lines))


def main(rounds: str, writers: str, seed: str, checker: str, keep: str) -> int:
    folder = Path(keep) if keep else None
    if passes(lambda: run(int(rounds), int(writers), int(seed), Path(checker).absolute(), folder)):
        return 0
    print(f"Repeat these faults with --seed {seed}", file=sys.stderr)
    return 1


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
