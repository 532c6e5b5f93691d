#!/usr/bin/env python3
"""Lints the files that were added after release 0.1.0, committed or not. A moved file is not new.

C++ gets clang-tidy. Python gets flake8, and mypy unless it is a test. The exit status is 1 if there is a finding, and 2
if the linters cannot run.

clang-tidy skips sources that were clean with the same headers and flags. ~/.cache/libraft-lint lists them.
"""

import argparse
import bisect
import itertools
import json
import os
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

from lib.lint_cache import LintCache

ROOT = Path(__file__).resolve().parents[1]
BUILD = ROOT / "build/lint"
WINDOWS = ROOT / "libraft/src/platform/windows"
FINDING = re.compile(r"^(?=\S.*:\d+:\d+: (?:warning|error): |error: )", re.MULTILINE)
TIDY = "clang-tidy-22" if shutil.which("clang-tidy-22") else "clang-tidy"
BATCH_FILES_MAX = 100
MAIN = re.compile(r"^int main\(", re.MULTILINE)
INCLUDED = re.compile(r"^\.+ (.*)\n", re.MULTILINE)  # what the compiler prints for -H


class CannotRun(Exception):
    pass


@dataclass(frozen=True)
class TidyResult:
    findings: list[str]
    included: set[Path]
    is_cached: bool = False


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--list", action="store_true", help="only list the new files")
    parser.add_argument("paths", nargs="*", type=Path, help="only the new files among these files and folders")
    arguments = parser.parse_args()
    wanted = [path.resolve() for path in arguments.paths] or [ROOT]
    try:
        for path in wanted:
            if not path.exists():
                raise CannotRun(f"{path} does not exist")
        files = [file for file in new_files() if any(map(file.is_relative_to, wanted))]
        if arguments.list:
            print("".join(f"{file.relative_to(ROOT)}\n" for file in files), end="")
            return 0
        results = [lint_python([file for file in files if file.suffix == ".py"]),
                   lint_cpp([file for file in files if file.suffix != ".py"])]
    except CannotRun as reason:
        print(f"lint.py: {reason}", file=sys.stderr)
        return 2
    return 0 if all(results) else 1


def new_files() -> list[Path]:
    release = output_of("bash", "scripts/old-release.sh", "commit").strip()
    with tempfile.TemporaryDirectory() as folder:
        # With its own index, git also sees files that were created or moved without `git add`.
        git = ("env", f"GIT_INDEX_FILE={folder}/index", "git")
        output_of(*git, "read-tree", "HEAD")
        output_of(*git, "add", "--all", "--intent-to-add")
        names = output_of(*git, "diff", "--find-renames", "-l0", "--diff-filter=A", "--name-only", "-z", release, "--")
    return [ROOT / name for name in names.split("\0") if name.endswith((".cpp", ".hpp", ".h", ".py"))]


def lint_python(files: list[Path]) -> bool:
    typed = [file for file in files if not file.match("test_*.py") and not file.match("*_test.py")]
    is_clean = True
    for linter, chosen in (("flake8", files), ("mypy", typed)):
        print(f"{linter}: {len(chosen)} files", flush=True)
        if chosen and subprocess.run(["bash", "scripts/python.sh", linter, *chosen], cwd=ROOT).returncode != 0:
            is_clean = False
    return is_clean


def lint_cpp(files: list[Path]) -> bool:
    print(f"clang-tidy: {len(files)} files", flush=True)
    if not files:
        return True
    if not shutil.which(TIDY) or int(re.findall(r"version (\d+)", output_of(TIDY, "--version"))[0]) < 22:
        raise CannotRun("clang-tidy 22 or newer is missing. Install it with: scripts/setup.sh")
    # Nothing is built here, so there must be no precompiled headers.
    output_of("cmake", "--preset", "clang", "-B", str(BUILD), "-DCMAKE_DISABLE_PRECOMPILE_HEADERS=ON")
    tidy = Tidy(files)
    with ThreadPoolExecutor(int(os.environ.get("LIBRAFT_JOBS") or os.cpu_count() or 1)) as pool:
        results = list(pool.map(tidy.check_changed, tidy.batches([file for file in files if file.suffix == ".cpp"])))
        # A header that a new source includes was checked with that source.
        included = {file for result in results for file in result.included}
        results += pool.map(tidy.check_changed,
                            [[file] for file in files if file.suffix != ".cpp" and file not in included])
    findings = {finding.partition("\n")[0]: finding for result in results for finding in result.findings}
    print("".join(findings.values()), end="")
    cached = sum(result.is_cached for result in results)
    print(f"clang-tidy: {len(findings)} findings; {cached} of {len(results)} batches were unchanged since a clean run")
    return not findings


class Tidy:
    """Runs clang-tidy and keeps only the findings in the given files, and compile errors."""

    def __init__(self, files: list[Path]) -> None:
        commands = json.loads((BUILD / "compile_commands.json").read_text())
        self._files = set(files)
        # CMake writes "COMPILER FLAGS -o OBJECT -c SOURCE".
        self._flags = {Path(command["file"]): tuple(shlex.split(command["command"])[1:-4]) for command in commands}
        self._include_flags = dict.fromkeys(
            flag for flags in self._flags.values() for flag in flags if flag.startswith("-I"))
        self._windows_files = [file for file in files if file.parent == WINDOWS]
        if self._windows_files:
            self._flags |= dict.fromkeys(self._windows_files, (*windows_flags(), *self._include_flags))
        settings = "".join(file.read_text() for file in (ROOT / ".clang-tidy", Path(__file__)))
        self._cache = LintCache(ROOT, output_of(TIDY, "--version") + settings, self._files)

    def batches(self, sources: list[Path]) -> list[list[Path]]:
        """Groups the sources that have the same compiler flags and no `main`. The largest batch comes first."""
        groups: dict[object, list[Path]] = {}
        for source in sources:
            is_alone = source not in self._flags or MAIN.search(source.read_text())
            groups.setdefault(source if is_alone else self._flags[source], []).append(source)
        return sorted((group[at:at + BATCH_FILES_MAX] for group in groups.values()
                       for at in range(0, len(group), BATCH_FILES_MAX)), key=len, reverse=True)

    def check_changed(self, sources: list[Path]) -> TidyResult:
        # A file without a command may borrow any other.
        flags = list(self._flags.get(sources[0]) or sorted({flag for each in self._flags.values() for flag in each}))
        if (included := self._cache.find(sources, flags)) is not None:
            return TidyResult([], included, is_cached=True)
        begun = time.time()
        result = self.check_together(sources)
        if not result.findings:
            self._cache.add(sources, flags, result.included, begun)
        return result

    def check_together(self, sources: list[Path]) -> TidyResult:
        """Checks the sources as one file, because clang-tidy spends most of its time on the headers that they share."""
        if len(sources) == 1:
            return self.check(sources[0])
        # The texts are copied and not included, because some checks only look at the main file.
        texts = [source.read_text() + "\n" for source in sources]
        starts = [0, *itertools.accumulate(text.count("\n") for text in texts)]

        def original(place: re.Match[str]) -> str:
            index = bisect.bisect_left(starts, int(place[1])) - 1
            return f"{sources[index]}:{int(place[1]) - starts[index]}"

        with tempfile.NamedTemporaryFile("w", suffix=".cpp", dir=BUILD) as joined:
            print(*texts, sep="", end="", file=joined, flush=True)
            folders = dict.fromkeys(f"-iquote{source.parent}" for source in sources)
            run = self._run(joined.name, "--", *self._flags[sources[0]], *folders)
        if "[clang-diagnostic-error]" not in run.stdout:
            run.stdout = re.sub(re.escape(joined.name) + r":(\d+)", original, run.stdout)
            return self._result(sources[0], run)
        # Two sources may define the same name.
        half = len(sources) // 2
        first, second = self.check_together(sources[:half]), self.check_together(sources[half:])
        return TidyResult(first.findings + second.findings, first.included | second.included)

    def check(self, file: Path) -> TidyResult:
        if file in self._windows_files:
            return self._result(file, self._run(str(file), "--", *self._flags[file]))
        # For a file without a command, clang-tidy borrows that of a similar file, which may lack a folder.
        flags = [] if file in self._flags else [f"--extra-arg={flag}" for flag in self._include_flags]
        return self._result(file, self._run("-p", str(BUILD), *flags, str(file)))

    @staticmethod
    def _run(*arguments: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run([TIDY, f"--config-file={ROOT}/.clang-tidy", "--quiet", "--header-filter=.*",
                               "--extra-arg=-w", "--extra-arg=-H", *arguments], capture_output=True, text=True)

    def _result(self, file: Path, run: subprocess.CompletedProcess[str]) -> TidyResult:
        findings = [finding for finding in FINDING.split(run.stdout)[1:] if self._counts(finding)]
        if run.returncode != 0 and not findings:
            findings = [f"{file}: clang-tidy exited with status {run.returncode}\n{INCLUDED.sub('', run.stderr)}"]
        return TidyResult(findings, {Path(name).resolve() for name in INCLUDED.findall(run.stderr)})

    def _counts(self, finding: str) -> bool:
        return "[clang-diagnostic-error]" in finding or Path(finding.partition(":")[0]).resolve() in self._files


def windows_flags() -> list[str]:
    """Debian's libstdc++ for Windows lacks C++23, so libc++ stands in for it."""
    library, system = Path("/usr/lib/llvm-22/include/c++/v1"), Path("/usr/x86_64-w64-mingw32/include")
    for folder in (library, system):
        if not folder.is_dir():
            raise CannotRun(f"the headers in {folder} are missing. Install them with: scripts/setup.sh --lint")
    return ["-xc++", "-std=c++23", "--target=x86_64-w64-mingw32", "-nostdinc++", f"-isystem{library}",
            f"-idirafter{system}"]


def output_of(*command: str) -> str:
    run = subprocess.run(command, cwd=ROOT, capture_output=True, text=True)
    if run.returncode != 0:
        raise CannotRun(f"`{' '.join(command)}` failed:\n{run.stderr.strip()}")
    return run.stdout


if __name__ == "__main__":
    sys.exit(main())
