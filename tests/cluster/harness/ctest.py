"""A pytest plugin that makes each test a test of ctest."""

import os
from pathlib import Path

import pytest

SKIP_STATUS = 77
TIMEOUT_S = 300
SERIAL_TIMEOUT_S = 600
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
    label = item.get_closest_marker("label")
    labels = [label.args[0] if label else "cluster"]
    name = f"[==[{labels[0]}: {item.nodeid}]==]"
    if "old_release" in getattr(item, "fixturenames", ()):
        labels += ["full", "upgrade"]
    elif item.get_closest_marker("full"):
        labels += ["full"]
    is_serial = item.get_closest_marker("serial") is not None
    timeout_s = FULL_TIMEOUT_S if "full" in labels else SERIAL_TIMEOUT_S if is_serial else TIMEOUT_S
    # The cost lets the serial tests begin first, so that the others run beside them.
    order = " RESOURCE_LOCK serial COST 100" if is_serial else ""
    if item.get_closest_marker("alone"):
        order += " RUN_SERIAL TRUE"
    return (f"add_test({name} ${{pytest}} --ctest [==[{item.nodeid}]==])\n"
            f'set_tests_properties({name} PROPERTIES LABELS "{";".join(labels)}" TIMEOUT {timeout_s}{order}\n'
            f'  SKIP_RETURN_CODE {SKIP_STATUS} WORKING_DIRECTORY "${{folder}}" ENVIRONMENT "KVSERVER=${{kvserver}}")\n')
