"""Clusters for the programs behind scripts/validate.sh and its siblings, which run without pytest."""

import os
import shutil
import signal
import sys
import tempfile
import traceback
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from pathlib import Path

from .cluster import Cluster
from .waiting import wait_until

# The harness sets these variables for each node. All others reach the nodes, so that a user can try their settings.
OWN_VARIABLES = {"NODE_ID", "PEERS", "PEER_IDS", "RAFT_NODES", "KV_BIND", "KV_ADVERTISE", "KVSTORE_PORT", "PORT",
                 "RAFT_PORT", "RAFT_DATA_DIR"}
TIMEOUT_S = 30.0


def passes(check: Callable[[], None]) -> bool:
    """Runs the check, and prints the reason if it fails. A signal ends the program with the status of a shell."""
    for number in (signal.SIGHUP, signal.SIGINT, signal.SIGTERM):
        signal.signal(number, lambda received, _: sys.exit(128 + received))
    try:
        check()
    except AssertionError as failure:
        print(f"FAIL: {failure}", file=sys.stderr)
        return False
    except Exception:  # such as an answer without the expected fields
        print(f"FAIL: {traceback.format_exc()}", file=sys.stderr)
        return False
    return True


@contextmanager
def three_nodes(name: str, env: dict[str, str] | None = None) -> Iterator[Cluster]:
    """Runs a cluster of the program in the variable KVSERVER.

    Fails if a node exits by itself or a sanitizer reports an error. After a failure, the folder of the nodes stays.
    """
    inherited = {variable: value for variable, value in os.environ.items() if value and variable not in OWN_VARIABLES}
    folder = Path(tempfile.mkdtemp(prefix=f"kvserver-{name}."))
    has_failed = False
    try:
        with closing(Cluster(Path(os.environ["KVSERVER"]), folder, TIMEOUT_S)) as cluster:
            try:
                cluster.start(3, env=inherited | (env or {}))
                _wait_founded(cluster)
                yield cluster
                problems = cluster.problems()
                assert not problems, "\n".join(problems)
            except Exception:
                has_failed = True
                print(cluster.describe(), *cluster.problems(), sep="\n", file=sys.stderr)
                raise
    finally:
        if not has_failed:
            shutil.rmtree(folder)


def _wait_founded(cluster: Cluster) -> None:
    """Waits for the entries with which a new cluster records its members and raises its version.

    Unlike Cluster.wait_healthy, this accepts a held version.
    """
    def is_founded() -> bool:
        leader = cluster.leader()
        status = leader.status()
        has_version = status.get("clusterVersion") == status.get("newestClusterVersion")
        return status.get("mayFail", 1) == 1 and (has_version or "KV_HOLD_VERSION" in leader.env)

    for node in cluster.nodes:
        node.wait_serving()
    wait_until(is_founded, "all nodes count as voters", TIMEOUT_S)
    cluster.wait_converged()
