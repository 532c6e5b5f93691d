"""The fixtures of the cluster tests."""

import os
import shutil
import tempfile
from collections.abc import Generator, Iterator
from pathlib import Path
from typing import Any

import pytest

from harness import PROJECT_ROOT, Cluster, Sandbox, Shell
from harness.addresses import AddressBlock
from harness.sandbox import SandboxUnavailable

pytest_plugins = ["harness.ctest"]

KVSERVER = Path(os.environ.get("KVSERVER") or PROJECT_ROOT / "build/release/bin/kvserver")
CLUSTER = pytest.StashKey[Cluster]()
HAS_FAILED = pytest.StashKey[bool]()


@pytest.fixture
def cluster(request: pytest.FixtureRequest, kvserver: Path, scratch: Path) -> Iterator[Cluster]:
    """A cluster without nodes. Its processes end with the test."""
    if "sandbox" in request.fixturenames:
        request.getfixturevalue("sandbox")  # first, so that the cluster lives inside it
    made = request.node.stash[CLUSTER] = Cluster(kvserver, scratch)
    yield made
    problems = made.problems()
    description = made.describe() if problems else ""
    made.close()
    if problems and not request.node.stash.get(HAS_FAILED, False):
        request.node.stash[HAS_FAILED] = True
        pytest.fail("\n".join([*problems, description]), pytrace=False)


@pytest.fixture
def addresses() -> Iterator[AddressBlock]:
    """Loopback addresses for programs other than the kvserver."""
    block = AddressBlock()
    yield block
    block.release()


@pytest.fixture
def sandbox(scratch: Path) -> Iterator[Sandbox]:
    """Moves the test into its own network and mount namespaces, or skips it. Its volumes go before `scratch` does."""
    made = Sandbox()
    yield made
    made.close()


@pytest.fixture
def shell(request: pytest.FixtureRequest, scratch: Path) -> Iterator[Shell]:
    """Runs tools and scripts in `scratch`. Its processes end with the test."""
    if "cluster" in request.fixturenames:
        request.getfixturevalue("cluster")  # first, so that its addresses stay reserved until these processes end
    made = Shell(KVSERVER.resolve(), scratch)
    yield made
    made.close()


@pytest.fixture
def scratch(request: pytest.FixtureRequest) -> Iterator[Path]:
    """A temporary folder that stays if the test fails."""
    folder = Path(tempfile.mkdtemp(prefix="kvserver-cluster."))
    yield folder
    if not request.node.stash.get(HAS_FAILED, False):
        shutil.rmtree(folder)


@pytest.fixture(scope="session")
def kvserver() -> Path:
    """The program under test. Tools such as raftctl are in the same folder."""
    return _program(KVSERVER, "KVSERVER")


@pytest.fixture
def old_release() -> Path:
    """The kvserver of the previous release, with `sharded` beside it. Its tests belong to the stage `upgrade`."""
    if not os.environ.get("OLD_RELEASES"):
        pytest.skip("OLD_RELEASES is not set. Run: scripts/test.sh --stage build-old --stage upgrade")
    return _program(Path(os.environ["OLD_RELEASES"], "bin/kvserver"), "OLD_RELEASES")


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    # A process cannot leave a user namespace, so the tests that enter one come last.
    items.sort(key=lambda item: "sandbox" in getattr(item, "fixturenames", ()))


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item: pytest.Item, call: pytest.CallInfo[None]) -> Generator[None, Any, None]:
    report = (yield).get_result()
    if call.excinfo is not None and call.excinfo.errisinstance(SandboxUnavailable):
        report.outcome = "skipped"
        report.longrepr = (str(item.path), item.location[1], str(call.excinfo.value))
    if report.failed and call.when != "teardown":
        item.stash[HAS_FAILED] = True
        if CLUSTER in item.stash:
            report.sections.append(("nodes", item.stash[CLUSTER].describe()))


def _program(path: str | Path, variable: str) -> Path:
    if not os.access(path, os.X_OK):
        pytest.fail(f"{path} is not a program. Build it, or set {variable}.", pytrace=False)
    return Path(path).resolve()
