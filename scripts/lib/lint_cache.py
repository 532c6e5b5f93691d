"""Remembers which sources clang-tidy has found clean, as a compiler cache remembers objects."""

import functools
import hashlib
import json
import os
import tempfile
from pathlib import Path


class LintCache:
    """All clones share the entries, because those name the files of the project by relative paths."""

    def __init__(self, root: Path, settings: str, checked: set[Path]) -> None:
        """`settings` describes the linter. It reports findings only in the files of `checked`."""
        self._root = root
        self._settings = settings
        self._checked = checked
        self._folder = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "libraft-lint"

    def find(self, sources: list[Path], flags: list[str]) -> set[Path] | None:
        """Returns the files that a clean run has read, if none of them has changed since."""
        try:
            stored = json.loads(self._entry(sources, flags).read_text())
            files = {self._root / name for name in stored}
            return files if stored == self._describe(files) else None
        except (OSError, ValueError):
            return None

    def add(self, sources: list[Path], flags: list[str], included: set[Path], begun: float) -> None:
        """Notes a clean run, unless a file has changed since it has `begun`."""
        files = {*sources, *included}
        try:
            if any(file.stat().st_mtime >= begun for file in files):
                return
            self._folder.mkdir(parents=True, exist_ok=True)
            with tempfile.NamedTemporaryFile("w", dir=self._folder, delete=False) as entry:
                json.dump(self._describe(files), entry)
            os.replace(entry.name, self._entry(sources, flags))
        except OSError as error:
            print(f"lint.py: a result is not cached: {error}")

    def _entry(self, sources: list[Path], flags: list[str]) -> Path:
        key = "\0".join([self._settings, *map(str, sources), *flags]).replace(str(self._root), "")
        return self._folder / hashlib.sha256(key.encode()).hexdigest()

    def _describe(self, files: set[Path]) -> dict[str, str]:
        return {str(file).removeprefix(f"{self._root}/"):
                f"{digest_of(file, file.stat().st_mtime_ns)} {file in self._checked}" for file in files}


@functools.cache
def digest_of(file: Path, _changed_ns: int) -> str:
    return hashlib.sha256(file.read_bytes()).hexdigest()
