#!/usr/bin/env python3
"""Checks that each source of the libraries, tools, examples and samples compiles alone, with its own includes.

Most of the time would go into the same headers. So the sources are the leaves of a tree of chained precompiled headers.
Each of these adds only headers that all sources below it include anyway. Sources that compiled with the same headers
and flags before are skipped. The exit status is 1 if a source does not compile.
"""

import argparse
import functools
import json
import os
import re
import shlex
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

from lib.lint_cache import LintCache

ROOT = Path(__file__).resolve().parents[1]
BUILD = ROOT / "build/alone"
# The time to parse a header, in units of an average one of the project.
COSTS = {"asio": 5, "CLI": 40, "filesystem": 5, "fmt": 10, "httplib.h": 20}
PRECOMPILING_COST = 8
DIRECTIVE = re.compile(r'^#\s*(if|endif|include [<"](.*?)[>"])', re.MULTILINE)
INCLUDED = re.compile(r"^\.+ (.*)\n", re.MULTILINE)  # what the compiler prints for -H
# <cmath> of libstdc++ also has a variable with the name of this macro. clang then drops the macro from the chain,
# unless the same precompiled header defines it again.
KEPT_MACRO = "#ifdef __N\n#undef __N\n#define __N(text) (text)\n#endif\n"

Command = tuple[str, ...]
Headers = dict[str, Path | None]  # in the order of their inclusion; those of the project have a path


@dataclass(frozen=True)
class Precompiled:
    flags: tuple[str, ...] = ()
    headers: frozenset[str] = frozenset()
    files: frozenset[Path] = frozenset()  # all that the compiler has read


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--commands", type=Path, help="a compile_commands.json for clang; default: that of the project")
    entries = json.loads((parser.parse_args().commands or configure()).read_text())
    tests = {ROOT / "tests", BUILD / "tests"}
    entries = [entry for entry in entries if tests.isdisjoint(Path(entry["file"]).parents)]
    cache = LintCache(ROOT, Path(__file__).read_text(), set())
    targets: dict[Command, list[Path]] = {}
    for entry in entries:
        # CMake writes "COMPILER FLAGS -o OBJECT -c SOURCE".
        source, command = Path(entry["file"]), tuple(shlex.split(entry["command"])[:-4])
        if cache.find([source], list(command)) is None:
            targets.setdefault(command, []).append(source)
    with ThreadPoolExecutor(int(os.environ.get("LIBRAFT_JOBS") or os.cpu_count() or 1)) as pool:
        results = [pool.submit(Checker(command, cache).check, sources, Precompiled())
                   for command, sources in sorted(targets.items(), key=lambda target: -len(target[1]))]
    errors = [error for result in results for error in result.result()]
    print(*errors, f"{len(entries) - len(errors)} of {len(entries)} sources compile alone", sep="\n")
    return 1 if errors else 0


def configure() -> Path:
    subprocess.run(["cmake", "--preset", "clang", "-B", BUILD], cwd=ROOT, check=True, stdout=subprocess.DEVNULL)
    return BUILD / "compile_commands.json"


class Checker:
    """Checks sources that have the same command."""

    def __init__(self, command: Command, cache: LintCache) -> None:
        self._command = command
        self._cache = cache
        self._begun = time.time()

    def check(self, sources: list[Path], base: Precompiled) -> list[str]:
        """Returns the compiler's messages for each source that does not compile. All include the headers of `base`."""
        errors = []
        while branch := self._best_branch(sources, base):
            with tempfile.TemporaryDirectory() as folder:
                errors += self.check(branch, self._precompile(self._common(branch, base), base, Path(folder)))
            sources = [source for source in sources if source not in branch]
        for source in sources:
            error, included = run_compiler(self._command, *base.flags, "-fsyntax-only", str(source))
            if error and base.flags:  # the chain may be at fault, so only the plain compilation counts
                error, included = run_compiler(self._command, "-fsyntax-only", str(source))
            if error:
                errors.append(error)
            else:
                self._cache.add([source], list(self._command), included | base.files, self._begun)
        return errors

    def _best_branch(self, sources: list[Path], base: Precompiled) -> list[Path]:
        """Returns the sources that gain most by a further precompiled header, or none."""
        users: dict[str, list[Path]] = {}
        for source in sources:
            for name in self._common([source], base):
                users.setdefault(name, []).append(source)

        def gain(branch: list[Path]) -> int:
            cost = sum(COSTS.get(name.partition("/")[0], 1) for name in self._common(branch, base))
            return (len(branch) - 1) * (cost - 1) - PRECOMPILING_COST

        best: list[Path] = max(users.values(), key=gain, default=[])
        return best if best and gain(best) > 0 else []

    def _common(self, sources: list[Path], base: Precompiled) -> Headers:
        first, *others = (headers_of(source, self._command) for source in sources)
        return {name: path for name, path in first.items()
                if name not in base.headers and all(name in other and other[name] == path for other in others)}

    def _precompile(self, headers: Headers, base: Precompiled, folder: Path) -> Precompiled:
        """If the headers do not compile, the sources parse them themselves, and report the error."""
        file = folder / "common.hpp"
        file.write_text("".join(f'#include "{path or name}"\n' for name, path in headers.items()) + KEPT_MACRO)
        error, included = run_compiler(self._command, *base.flags, "-fpch-instantiate-templates", str(file),
                                       "-o", f"{file}.pch")
        flags = base.flags if error else ("-include-pch", f"{file}.pch")
        return Precompiled(flags, base.headers.union(headers), base.files | included)


def run_compiler(command: Command, *arguments: str) -> tuple[str, set[Path]]:
    run = subprocess.run([*command, "-w", "-H", *arguments], capture_output=True, text=True)
    error = f"{arguments[-1]} does not compile alone:\n{INCLUDED.sub('', run.stderr)}" if run.returncode != 0 else ""
    return error, set(map(resolved, INCLUDED.findall(run.stderr)))


@functools.cache
def resolved(name: str) -> Path:
    return Path(name).resolve()


@functools.cache
def headers_of(source: Path, command: Command) -> Headers:
    """Returns the headers that the source always includes, directly or not."""
    headers: Headers = {}

    def visit(file: Path) -> None:
        for name, path in includes_of(file, command):
            if name not in headers:
                headers[name] = path
                if path:
                    visit(path)

    visit(source)
    return headers


@functools.cache
def includes_of(file: Path, command: Command) -> list[tuple[str, Path | None]]:
    folders = [file.parent, *(Path(flag[2:]) for flag in command if flag.startswith("-I"))]
    includes = []
    conditions = 0
    for directive, name in DIRECTIVE.findall(file.read_text()):
        conditions += (directive == "if") - (directive == "endif")
        if name and conditions == 0:
            includes.append((name, next((folder / name for folder in folders if (folder / name).is_file()), None)))
    return includes


if __name__ == "__main__":
    sys.exit(main())
