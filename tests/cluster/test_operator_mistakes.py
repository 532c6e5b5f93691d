"""Five hosts of `sharded` suffer random faults and mistakes of their operator, and keep each acknowledged write.

MISTAKES_SECONDS sets the length of the test, and SEED its draws.

No write is excused. The operator replaces a disk only when each group has all of its writes on three hosts, and after
saving the writes that the host has set aside and the cluster lacks.
"""

import itertools
import os
import random
import shutil
import threading
import time
from collections import Counter, namedtuple
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness import SEED, fetch, stays_true, wait_until
from harness.sharded import GROUPS, addresses, restore_on_spare, start_hosts, values_in

SECONDS = float(os.environ.get("MISTAKES_SECONDS") or 60)
EVERYONE = addresses(1, 2, 3, 4, 5)
WRITERS = 4
PACE_S = 0.02  # limits the load
WRITE_TIMEOUT_S = 1.0
SETTLE_TIMEOUT_S = 120

Write = namedtuple("Write", "group host time")


class Writers:
    """Writes each key once, through a random host, for the duration of a `with` block."""

    numbers = itertools.count()

    def __init__(self, hosts, acknowledged):
        self.hosts, self.acknowledged = hosts, acknowledged
        self.stop = threading.Event()
        self.pool = ThreadPoolExecutor(WRITERS)

    def __enter__(self):
        self.clients = [self.pool.submit(self.write, random.Random(next(self.numbers))) for _ in range(WRITERS)]

    def __exit__(self, *_):
        self.stop.set()
        self.pool.shutdown()
        for client in self.clients:
            client.result()

    def write(self, draw):
        while not self.stop.wait(PACE_S):
            key, host = f"key-{next(self.numbers)}", draw.choice(self.hosts)
            reply = fetch("PUT", f"{host.url}/values?key={key}", b"v", timeout_s=WRITE_TIMEOUT_S)
            if reply.status == 200:
                self.acknowledged[key] = Write(reply.text.split()[-1], host.name, time.strftime("%X", time.gmtime()))


class Trial:
    """One cluster, from its start until the time is up or it has split into rivals."""

    def __init__(self, shell, draw, figures):
        self.shell, self.draw, self.figures = shell, draw, figures
        self.hosts = start_hosts(shell, 5, "1-60")
        self.down, self.paused = set(), set()
        self.commands = []
        self.acknowledged = {}  # the Write of each key
        self.archived = set()  # the keys that replaced disks had set aside
        self.images = {}
        self.processes = [host.process for host in self.hosts]

    def note(self, step, *details):
        self.figures[step] += 1
        print(time.strftime("%X", time.gmtime()), step, *details, flush=True)

    def awake(self):
        return [host for host in self.hosts if host not in self.down | self.paused]

    def let_time_pass(self, duration_s):
        running = [host for host in self.hosts if host not in self.down]
        stays_true(lambda: all(host.process.poll() is None for host in running), "no host exits", duration_s)

    # Faults and mistakes that leave all disks in place.

    def kill(self, host):
        self.note("kill", host.name)
        host.process.crash()
        self.down.add(host)

    def pause(self, host):
        self.note("pause", host.name)
        host.pause()
        self.paused.add(host)

    def bring_back(self, host):
        if host in self.paused:
            self.note("resume", host.name)
            host.resume()
        else:
            mode = self.draw.choice([["--join"], []])
            self.note("start" if mode else "start without --join", host.name)
            host.start("sharded", *EVERYONE, *mode)
            self.processes.append(host.process)
        self.paused.discard(host)
        self.down.discard(host)

    def command(self, host, *words):
        self.note(words[0], *words[1:], "through", host.name)
        self.commands.append(self.shell.start("raftctl", "--endpoints", host.url, "--timeout", 10, *words))

    def step(self):
        awake, absent = self.awake(), [host for host in self.hosts if host not in self.awake()]
        host = self.draw.choice(awake or self.hosts)
        kind = self.draw.choice(["kill", "pause", "return", "return", "recover", "recover", "move", "rebalance"])
        if absent and (kind == "return" or not awake):
            self.bring_back(self.draw.choice(absent))
        elif kind == "kill":
            self.kill(host)
        elif kind == "pause":
            self.pause(host)
        elif kind == "recover":  # commands run side by side, so they are also repeated and crossed
            self.command(host, "recover", self.draw.choice(["all", "all", "1-30", self.draw.choice(GROUPS)]))
        elif kind == "move":
            target = self.draw.choice([other for other in self.hosts if other is not host])
            self.command(host, "move", self.draw.choice(list(host.replicas()) or GROUPS), host.number, target.number)
        elif kind == "rebalance":
            self.command(host, "rebalance")

    def take_away(self, hosts):
        for host in hosts:
            self.draw.choice([self.kill, self.kill, self.pause])(host)

    def outage(self):
        """Some hosts are away for a while, and the operator takes them for lost. Often they then return while the
        others are away, so that stale replicas become survivors, or two recoveries cross."""
        away = self.draw.sample(self.hosts, self.draw.choice([2, 2, 3]))
        self.take_away(away)
        kind = self.draw.choice(["one side", "stale side", "stale side", "both sides"])
        if kind == "stale side":
            self.let_time_pass(5)
        else:
            self.recover_all()
        if kind != "one side":
            self.take_away(self.awake())
            for host in away:
                self.bring_back(host)
            self.recover_all()

    def recover_all(self):
        self.command(self.draw.choice(self.awake()), "recover", "all")
        command, end = self.commands[-1], time.monotonic() + self.draw.choice([self.draw.uniform(5, 25), 45])
        wait_until(lambda: command.poll() is not None or time.monotonic() > end, "the operator loses patience")
        self.let_time_pass(2)

    # Mistakes with disks. They need a cluster that has settled, without writers.

    def take_image(self, host):
        self.kill(host)
        self.images[host] = self.shell.cwd / f"image-{host.number}"
        shutil.copytree(host.folder, self.images[host])
        self.bring_back(host)

    def replace_disk(self):
        kind = self.draw.choice(["old image", "old image", "unwiped spare", "empty disk"])
        host = self.hosts[0] if kind == "unwiped spare" else self.draw.choice(list(self.images) or self.hosts)
        if kind == "old image" and host not in self.images:
            return self.take_image(host)
        disk = self.images.pop(host) if kind == "old image" else None
        self.archived |= self.keys_set_aside([host], self.acknowledged.keys() - self.keys_of_cluster() - self.archived)
        if kind == "unwiped spare":
            disk = restore_on_spare(self.shell, self.shell.cwd / "backup")
        self.note(kind, host.name)
        self.kill(host)
        shutil.rmtree(host.folder)
        if disk:
            disk.rename(host.folder)
        self.bring_back(host)
        if kind == "unwiped spare":
            host.give_way()

    # The checks.

    def settle(self):
        """Ends all faults. Returns true if the cluster heals, and false if its hosts report rivals."""
        def outcome():
            if any(host.page("/raft/groups").get("rival") for host in self.hosts):
                rivals_since.append(time.monotonic())
                return "rivals" if rivals_since[-1] > rivals_since[0] + 20 else None
            rivals_since.clear()
            done = self.shell.attempt("raftctl", "--endpoints", endpoints, "wait", "--timeout", 5)
            if done.returncode == 0 and set(GROUPS) == {group for host in self.hosts for group in host.replicas()}:
                return "healed"
            # A group may need a recovery that a fault has interrupted. With all hosts up, that loses nothing.
            print(done.stderr, self.shell.attempt("raftctl", "--endpoints", endpoints, "recover", "all").stdout)

        for host in self.hosts:
            if host not in self.awake():
                self.bring_back(host)
        for command in self.commands:
            if command.poll() is None:
                command.crash()
        self.commands.clear()
        rivals_since, endpoints = [], ",".join(host.url for host in self.hosts)
        self.note(result := wait_until(outcome, "the cluster heals or has rivals", SETTLE_TIMEOUT_S, interval_s=0.5))
        return result == "healed"

    def keys_of_cluster(self):
        self.hosts[0].raftctl("backup", "backup", "--force")
        return set(values_in((self.shell.cwd / "backup").read_bytes()))

    def keys_set_aside(self, hosts, wanted):
        """Saves only the groups of the wanted keys, because each backup takes its time."""
        groups = {self.acknowledged[key].group for key in wanted}
        replicas = [(host, each) for host in hosts for group in groups for each in host.set_aside(group)
                    if each["lastLogIndex"] != 0]
        self.figures["set-aside replicas saved"] += len(replicas)
        with ThreadPoolExecutor(4) as pool:
            return set().union(*pool.map(lambda pair: pair[0].saved_values(pair[1]), replicas))

    def keys_of_leaders(self, host):
        """A backup begins with a linearizable read, so only a group with a quorum makes one."""
        keys = set()
        for group, replica in host.replicas().items():
            begun = host.ask("POST", f"/raft/backup?group={group}") if replica["state"] == "leader" else None
            if begun and begun.status == 200:
                query = f"?group={group}&id={begun.json['id']}"
                assert begun.json["size"] <= 1 << 20, "one piece has it all"
                keys |= set(values_in(host.ask("POST", f"/raft/backup/piece{query}&offset=0").text.encode()))
                host.ask("DELETE", f"/raft/backup{query}")
        return keys

    def check(self, is_healed):
        running = self.keys_of_cluster() if is_healed else set().union(*map(self.keys_of_leaders, self.hosts))
        missing = self.acknowledged.keys() - running - self.archived
        lost = {key: self.acknowledged[key] for key in missing - self.keys_set_aside(self.hosts, missing)}
        assert not lost, f"{len(lost)} of {len(self.acknowledged)} writes are lost: {list(lost.items())[:20]}"
        self.figures["acknowledged writes"] += len(self.acknowledged)
        self.figures["writes only in set-aside replicas"] += len(self.acknowledged.keys() - running)

    def run_until(self, end):
        is_healed = True
        self.take_image(self.draw.choice(self.hosts))
        while is_healed and time.monotonic() < end:
            if self.acknowledged and self.draw.random() < 0.7:
                self.replace_disk()
            with Writers(self.hosts, self.acknowledged):
                self.let_time_pass(self.draw.uniform(0, 2))
                if self.draw.random() < 0.6:
                    self.outage()
                for _ in range(self.draw.randrange(4, 12)):
                    self.step()
                    self.let_time_pass(self.draw.uniform(0, 2))
            is_healed = self.settle()
        self.check(is_healed)
        for host in self.hosts:
            host.process.crash()
        for event in ("recovered group", "recovered the placement", "set the replica"):
            self.figures[f"log lines '{event}'"] += sum(process.output().count(event) for process in self.processes)
        for folder in [*self.images.values(), *(host.folder for host in self.hosts)]:
            shutil.rmtree(folder)


@pytest.mark.full
def test_each_acknowledged_write_is_in_the_cluster_or_set_aside(sandbox, shell):
    draw, figures, end = random.Random(SEED), Counter(), time.monotonic() + SECONDS
    while time.monotonic() < end:
        Trial(shell, draw, figures).run_until(end)
    print(f"seed {SEED}:", ", ".join(f"{name}: {count}" for name, count in sorted(figures.items())))
    assert figures["acknowledged writes"] > 0
