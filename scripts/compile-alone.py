#!/usr/bin/env python3
"""Checks that each source of the libraries, tools, examples and samples compiles alone, with its own includes.

Most of the time would go into the same few headers. So similar sources share a precompiled header, which holds only
headers that each of them includes anyway. Sources that compiled with the same headers and flags before are skipped.
The exit status is 1 if a source does not compile.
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
from pathlib import Path

from lib.lint_cache import LintCache

ROOT = Path(__file__).resolve().parents[1]
BUILD = ROOT / "build/alone"
# Sources are similar if they include the same ones of these expensive headers.
EXPENSIVE = ("fmt/format.h", "asio/any_io_executor.hpp", "libraft/core.hpp", "libraft/storage.hpp", "core/context.hpp",
             "node/subsystem.hpp", "libraft/testkit/simulation.hpp")
DIRECTIVE = re.compile(r'^#\s*(if|endif|include [<"](.*?)[>"])', re.MULTILINE)
INCLUDED = re.compile(r"^\.+ (.*)\n", re.MULTILINE)  # what the compiler prints for -H

Command = tuple[str, ...]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--commands", type=Path, help="a compile_commands.json for clang; default: that of the project")
    entries = json.loads((parser.parse_args().commands or configure()).read_text())
    tests = {ROOT / "tests", BUILD / "tests"}
    entries = [entry for entry in entries if tests.isdisjoint(Path(entry["file"]).parents)]
    groups: dict[tuple[Command, frozenset[str]], list[Path]] = {}
    for entry in entries:
        # CMake writes "COMPILER FLAGS -o OBJECT -c SOURCE".
        source, command = Path(entry["file"]), tuple(shlex.split(entry["command"])[:-4])
        groups.setdefault((command, frozenset(EXPENSIVE).intersection(headers_of(source, command))), []).append(source)
    cache = LintCache(ROOT, Path(__file__).read_text(), set())
    with ThreadPoolExecutor(int(os.environ.get("LIBRAFT_JOBS") or os.cpu_count() or 1)) as pool:
        results = [pool.submit(check, sources, command, cache) for (command, _), sources in groups.items()]
    errors = [error for result in results for error in result.result()]
    print(*errors, f"{len(entries) - len(errors)} of {len(entries)} sources compile alone", sep="\n")
    return 1 if errors else 0


def configure() -> Path:
    subprocess.run(["cmake", "--preset", "clang", "-B", BUILD], cwd=ROOT, check=True, stdout=subprocess.DEVNULL)
    return BUILD / "compile_commands.json"


def check(sources: list[Path], command: Command, cache: LintCache) -> list[str]:
    """Returns the compiler's messages for each of these similar sources that does not compile."""
    sources = [source for source in sources if cache.find([source], list(command)) is None]
    begun = time.time()
    errors = []
    with tempfile.TemporaryDirectory() as folder:
        flags, precompiled = precompile(sources, command, Path(folder)) if len(sources) > 1 else ([], set())
        for source in sources:
            error, included = run_compiler(command, *flags, "-fsyntax-only", str(source))
            if error:
                errors.append(error)
            else:
                cache.add([source], list(command), included | precompiled, begun)
    return errors


def precompile(sources: list[Path], command: Command, folder: Path) -> tuple[list[str], set[Path]]:
    """Returns the flags that use the common headers of the sources, and the files that these headers consist of."""
    first, *others = (headers_of(source, command) for source in sources)
    common = folder / "common.hpp"
    common.write_text("".join(f'#include "{path or name}"\n' for name, path in first.items()
                              if all(name in other and other[name] == path for other in others)))
    error, included = run_compiler(command, "-fpch-instantiate-templates", str(common), "-o", f"{common}.pch")
    return ([], set()) if error else (["-include-pch", f"{common}.pch"], included)


def run_compiler(command: Command, *arguments: str) -> tuple[str, set[Path]]:
    run = subprocess.run([*command, "-w", "-H", *arguments], capture_output=True, text=True)
    error = f"{arguments[-1]} does not compile alone:\n{INCLUDED.sub('', run.stderr)}" if run.returncode != 0 else ""
    return error, set(map(resolved, INCLUDED.findall(run.stderr)))


@functools.cache
def resolved(name: str) -> Path:
    return Path(name).resolve()


@functools.cache
def headers_of(source: Path, command: Command) -> dict[str, Path | None]:
    """Returns the headers that the source always includes, directly or not. Those of the project have a path."""
    headers: dict[str, Path | None] = {}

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
