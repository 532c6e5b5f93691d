"""Fifty real hosts with their default options."""

import contextlib
import os
import time

import pytest

from harness.sharded import start_hosts

pytestmark = [pytest.mark.usefixtures("sandbox"), pytest.mark.full, pytest.mark.alone]

STARVATION_S = 60
BUSY_LOOPS = 100


def lower_priority(host):
    """Otherwise, the scheduler would prefer the hosts to the loops, because they mostly sleep."""
    for thread in os.listdir(f"/proc/{host.process.pid}/task"):
        with contextlib.suppress(ProcessLookupError):
            os.setpriority(os.PRIO_PROCESS, int(thread), 19)


def test_fifty_hosts_serve_again_after_other_work_has_starved_them(shell):
    processors = os.sched_getaffinity(0)
    os.sched_setaffinity(0, sorted(processors)[:2])  # so that the loops starve the hosts, but not a large machine
    try:
        hosts = start_hosts(shell, 50, "1-1000")
        keys = [f"key{number}" for number in range(200)]
        for key in keys:
            hosts[0].write(key, "before")
        for host in hosts:
            lower_priority(host)
        loops = shell.start("bash", "-c", f"for _ in $(seq {BUSY_LOOPS}); do "
                            f"timeout {STARVATION_S} sh -c 'while :; do :; done' & done; wait")
        assert loops.wait(5 * STARVATION_S) == 0
        assert any("has not answered" in host.process.output() for host in hosts), "no host was starved"

        relieved_at = time.monotonic()
        for number, key in enumerate(keys):
            assert hosts[number % 50].wait_read(key) == "before"
            hosts[-1 - number % 50].write(key, "after")
        served_at = time.monotonic()
        hosts[-1].raftctl("create-groups", 1001)
        placed_at = time.monotonic()
        hosts[0].wait_until_safe()
        print(f"served after {served_at - relieved_at:.1f} s, placed a group after {placed_at - relieved_at:.1f} s, "
              f"and all groups were safe after {time.monotonic() - relieved_at:.1f} s")
    finally:
        os.sched_setaffinity(0, processors)
