"""A pytest plugin that makes each test a test of ctest."""

import os
from pathlib import Path

import pytest

SKIP_STATUS = 77
TIMEOUT_S = 300
FULL_TIMEOUT_S = 1200


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--ctest-list", type=Path, help="write a CMake script that declares the collected tests")
    parser.addoption("--ctest", action="store_true", help=f"exit with {SKIP_STATUS} if a test was skipped")


def pytest_collection_finish(session: pytest.Session) -> None:
    path: Path | None = session.config.getoption("--ctest-list")
    if path is None:
        return
    # Another ctest may be reading the file.
    temporary = path.with_suffix(f".{os.getpid()}")
    temporary.write_text("".join(_declaration(item) for item in session.items))
    temporary.replace(path)


def pytest_sessionfinish(session: pytest.Session) -> None:
    if session.config.getoption("--ctest") and session.exitstatus == pytest.ExitCode.OK:
        reporter = session.config.pluginmanager.get_plugin("terminalreporter")
        if reporter is not None and (reporter.stats.get("skipped") or reporter.stats.get("xfailed")):
            session.exitstatus = SKIP_STATUS


def _declaration(item: pytest.Item) -> str:
    """Returns the CMake commands for one test. discover.cmake defines the variables."""
    name = f"[==[cluster: {item.nodeid}]==]"
    labels = ["cluster"]
    if "old_kvserver" in getattr(item, "fixturenames", ()):
        labels += ["full", "upgrade"]
    elif item.get_closest_marker("full"):
        labels += ["full"]
    timeout_s = FULL_TIMEOUT_S if "full" in labels else TIMEOUT_S
    return (f"add_test({name} ${{pytest}} --ctest [==[{item.nodeid}]==])\n"
            f'set_tests_properties({name} PROPERTIES LABELS "{";".join(labels)}" TIMEOUT {timeout_s}\n'
            f'  SKIP_RETURN_CODE {SKIP_STATUS} WORKING_DIRECTORY "${{folder}}" ENVIRONMENT "KVSERVER=${{kvserver}}")\n')
