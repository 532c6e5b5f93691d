#!/usr/bin/env python3
"""Lints the files that were added after release 0.1.0, committed or not. A moved file is not new.

C++ gets clang-tidy. Python gets flake8, and mypy unless it is a test. The exit status is 1 if there is a finding, and 2
if the linters cannot run.
"""

import argparse
import json
import os
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
BUILD = ROOT / "build/lint"
FINDING = re.compile(r"^(?=\S.*:\d+:\d+: (?:warning|error): |error: )", re.MULTILINE)
INCLUDED = re.compile(r"^\.+ (.*)\n", re.MULTILINE)  # what the compiler prints for -H


class CannotRun(Exception):
    pass


@dataclass(frozen=True)
class TidyResult:
    findings: list[str]
    included: set[Path]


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
    if not shutil.which("clang-tidy"):
        raise CannotRun("the program 'clang-tidy' is missing. Install it with: scripts/setup.sh")
    # Nothing is built here, so there must be no precompiled headers.
    output_of("cmake", "--preset", "clang", "-B", str(BUILD), "-DCMAKE_DISABLE_PRECOMPILE_HEADERS=ON")
    tidy = Tidy(files)
    with ThreadPoolExecutor(int(os.environ.get("LIBRAFT_JOBS") or os.cpu_count() or 1)) as pool:
        results = list(pool.map(tidy.check, [file for file in files if file.suffix == ".cpp"]))
        # A header that a new source includes was checked with that source.
        included = {file for result in results for file in result.included}
        results += pool.map(tidy.check, [file for file in files if file.suffix != ".cpp" and file not in included])
    findings = {finding.partition("\n")[0]: finding for result in results for finding in result.findings}
    print("".join(findings.values()), end="")
    print(f"clang-tidy: {len(findings)} findings")
    return not findings


class Tidy:
    """Runs clang-tidy and keeps only the findings in the given files, and compile errors."""

    def __init__(self, files: list[Path]) -> None:
        commands = json.loads((BUILD / "compile_commands.json").read_text())
        self._files = set(files)
        self._compiled = {Path(command["file"]) for command in commands}
        self._include_flags = dict.fromkeys(
            word for command in commands for word in shlex.split(command["command"]) if word.startswith("-I"))

    def check(self, file: Path) -> TidyResult:
        flags = ["-w", "-H"]
        if file not in self._compiled:
            # clang-tidy borrows the command of a similar file, which may lack a folder.
            flags += self._include_flags
        run = subprocess.run(["clang-tidy", "-p", BUILD, "--quiet", "--header-filter=.*",
                              *(f"--extra-arg={flag}" for flag in flags), file], capture_output=True, text=True)
        findings = [finding for finding in FINDING.split(run.stdout)[1:] if self._counts(finding)]
        if run.returncode != 0 and not findings:
            findings = [f"{file}: clang-tidy exited with status {run.returncode}\n{INCLUDED.sub('', run.stderr)}"]
        return TidyResult(findings, {Path(name).resolve() for name in INCLUDED.findall(run.stderr)})

    def _counts(self, finding: str) -> bool:
        return "[clang-diagnostic-error]" in finding or Path(finding.partition(":")[0]).resolve() in self._files


def output_of(*command: str) -> str:
    run = subprocess.run(command, cwd=ROOT, capture_output=True, text=True)
    if run.returncode != 0:
        raise CannotRun(f"`{' '.join(command)}` failed:\n{run.stderr.strip()}")
    return run.stdout


if __name__ == "__main__":
    sys.exit(main())
