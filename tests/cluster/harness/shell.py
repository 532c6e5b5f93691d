"""Runs tools, scripts and shell commands as a user does."""

import os
import re
import shlex
import shutil
import signal
import subprocess
from pathlib import Path
from typing import NoReturn

from .node import INHERITED_VARIABLES
from .waiting import TIMEOUT_S, wait_until

PROJECT_ROOT = Path(__file__).resolve().parents[3]
INSTALLED_NAMES = Path(__file__).resolve().with_name("bin")  # scripts under the names that an installation gives them
SEED = int(os.environ.get("SEED") or 1)
# The parent-death signal ends a program even if ctest kills pytest after a timeout.
LAUNCHER = ("setpriv", "--pdeathsig", "KILL")
RUN_TIMEOUT_S = 280.0
REPORTED_CHARACTERS = 4000


class Background(subprocess.Popen[bytes]):
    """A program that runs beside the test. Its standard output and its standard error go to one file."""

    def __init__(self, command: list[str], cwd: Path, env: dict[str, str], log_file: Path) -> None:
        self.name = shlex.join(command)
        self._log_file = log_file
        with log_file.open("wb") as log:
            super().__init__([*LAUNCHER, *command], bufsize=0, cwd=cwd, env=env, stdin=subprocess.PIPE, stdout=log,
                             stderr=log)

    def output(self) -> str:
        return self._log_file.read_text(errors="replace")

    def wait_printed(self, pattern: str) -> re.Match[str]:
        """Waits until the output matches. Fails if the program ends instead."""
        def found() -> re.Match[str] | None:
            has_ended = self.poll() is not None
            match = re.search(pattern, self.output())
            assert match or not has_ended, f"{self.name} exited with status {self.returncode}:\n{self.output()}"
            return match

        return wait_until(found, f"{self.name} prints {pattern}")

    def pause(self) -> None:
        """Sends SIGSTOP and waits until all threads have stopped. On a busy machine, some go on for a while."""
        self.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, self.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)

    def stop(self) -> int:
        """Sends SIGTERM and returns the exit status."""
        self.terminate()
        return self.wait(TIMEOUT_S)

    def crash(self) -> None:
        """Sends SIGKILL and waits for the exit."""
        self.kill()
        self.wait(TIMEOUT_S)


class Shell:
    """Commands find the programs of the build on PATH, and inherit no settings of a kvserver.

    A test may change `cwd` and `env`. No program of start() survives close().
    """

    def __init__(self, kvserver: Path, folder: Path) -> None:
        self.cwd = folder
        self.env = {name: os.environ[name] for name in INHERITED_VARIABLES if name in os.environ} | {
            "PATH": f"{kvserver.parent}:{INSTALLED_NAMES}:{os.environ['PATH']}", "KVSERVER": str(kvserver),
            "SEED": str(SEED), "HOME": str(folder), "TMPDIR": str(folder)}
        self._folder = folder
        self._programs = kvserver.parent
        self._started: list[Background] = []
        (folder / "scripts").symlink_to(PROJECT_ROOT / "scripts")  # as the documents call them

    def need(self, *programs: str) -> None:
        """Skips the test unless these programs of the project were built."""
        for program in programs:
            if not os.access(self._programs / program, os.X_OK):
                _skip(f"{program} was not built: it is not in {self._programs}")

    def promtool(self) -> str:
        """Returns the path of the program that checks files for Prometheus, or skips the test."""
        found = shutil.which("promtool") or shutil.which(f"{PROJECT_ROOT}/build/tools/promtool")
        if found is None:
            _skip("promtool is missing. scripts/setup.sh gets it on Debian and Ubuntu.")
        return str(found)

    def attempt(self, *command: object, stdin: str = "", env: dict[str, str] | None = None,
                timeout_s: float = RUN_TIMEOUT_S) -> subprocess.CompletedProcess[str]:
        """Runs a command to its end, whatever its exit status."""
        return subprocess.run([*LAUNCHER, *map(str, command)], cwd=self.cwd, env=self.env | (env or {}), input=stdin,
                              capture_output=True, text=True, errors="replace", timeout=timeout_s)

    def run(self, *command: object, status: int = 0, stdin: str = "", timeout_s: float = RUN_TIMEOUT_S) -> str:
        """Runs a command, checks its exit status, and returns its standard output followed by its standard error."""
        done = self.attempt(*command, stdin=stdin, timeout_s=timeout_s)
        output = done.stdout + done.stderr
        assert done.returncode == status, f"{command} exited with status {done.returncode}, not {status}:\n{output}"
        return output

    def script(self, name: str, *arguments: object, status: int = 0, timeout_s: float = RUN_TIMEOUT_S) -> str:
        """Runs a file of scripts/ like run()."""
        return self.run("bash", PROJECT_ROOT / "scripts" / name, *arguments, status=status, timeout_s=timeout_s)

    def bash(self, commands: str) -> str:
        """Runs lines of bash, which must all succeed, and returns their standard output. Exported variables stay."""
        exported = self._folder / "exported"
        done = self.attempt("bash", "-euc", f'{commands}\nenv -0 >"$0"', exported)
        assert done.returncode == 0, f"{commands} exited with status {done.returncode}:\n{done.stdout}{done.stderr}"
        self.env = dict(variable.split("=", 1) for variable in exported.read_text().split("\0") if variable)
        return done.stdout

    def start(self, *command: object, env: dict[str, str] | None = None) -> Background:
        """Starts a command without waiting."""
        log_file = self._folder / f"background-{len(self._started) + 1}.log"
        self._started.append(Background([str(word) for word in command], self.cwd, self.env | (env or {}), log_file))
        return self._started[-1]

    def close(self) -> None:
        """Ends the programs and prints the end of their output, which pytest shows if the test has failed."""
        for program in self._started:
            program.terminate()  # a script then stops its nodes
        for program in self._started:
            with program:
                try:
                    program.wait(TIMEOUT_S)
                finally:
                    program.kill()
            print(f"=== {program.name}\n{program.output()[-REPORTED_CHARACTERS:]}")


def _skip(reason: str) -> NoReturn:
    import pytest  # only here, because the scripts import the harness on machines without pytest
    pytest.skip(reason)
