"""Ordered clients keep their order while leaders are killed. ordered_node.cpp checks each command."""

import itertools
import re

from harness import wait_until
from harness.matrix import matrix

MEMBERS = (1, 2, 3)
IN_FLIGHT = 256


def progress(process):
    """Returns the count of results and the leader that a member printed last."""
    assert process.poll() is None, process.output()[-2000:]
    lines = re.findall(r"(?m)^done=(\d+) leader=(\d+)\n", process.output())
    return tuple(map(int, lines[-1])) if lines else (0, 0)


def wait_for_new_commands(processes):
    """Waits until each client has the result of a command that it has not sent yet."""
    goals = {process: progress(process)[0] + 3 * IN_FLIGHT for process in processes}
    wait_until(lambda: all(progress(process)[0] >= goal for process, goal in goals.items()), "all clients go on")


@matrix(["node-2", "host-2"], kind=["node", "host"], kills=[2, 20])
def test_kills_of_the_leader_reorder_lose_and_repeat_nothing(addresses, shell, kind, kills):
    shell.need("ordered_node")
    peers = [f"{address.host}:{address.tcp_port}" for address in map(addresses.address, MEMBERS)]
    clients = itertools.count()

    def start(number):
        return shell.start("ordered_node", kind, number, f"data-{number}", next(clients), *peers)

    def common_leader():
        leaders = {progress(process)[1] for process in running.values()}
        return len(leaders) == 1 and leaders.pop()

    running = {number: start(number) for number in MEMBERS}
    wait_for_new_commands(running.values())
    for _ in range(kills):
        leader = wait_until(common_leader, "all members name the same leader")
        running.pop(leader).crash()
        wait_for_new_commands(running.values())
        running[leader] = start(leader)
        wait_for_new_commands(running.values())
