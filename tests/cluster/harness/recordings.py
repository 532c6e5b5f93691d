"""The recordings in tests/data: an archive of folders, and a manifest. README.md in that folder describes them."""

import json
import subprocess
from dataclasses import dataclass
from pathlib import Path
from typing import Any

DATA = Path(__file__).resolve().parents[2] / "data"


@dataclass(frozen=True)
class Recording:
    path: Path  # of the manifest

    def __str__(self) -> str:
        return f"{self.path.parent.name}-{self.path.stem}"

    def has(self, part: str) -> bool:
        return part in json.loads(self.path.read_text(encoding="utf-8"))

    def unpack(self, folder: Path) -> dict[str, Any]:
        """Returns the manifest."""
        subprocess.run(["tar", "-C", folder, "--no-same-owner", "-xJf", self.path.with_suffix(".tar.xz")], check=True)
        return dict(json.loads(self.path.read_text(encoding="utf-8")))

    def save(self, folder: Path, names: list[str], manifest: dict[str, Any]) -> None:
        self.path.parent.mkdir(parents=True, exist_ok=True)
        subprocess.run(["tar", "-C", folder, "--sort=name", "--owner=0", "--group=0", "--numeric-owner", "--sparse",
                        "-I", "xz -1", "-cf", self.path.with_suffix(".tar.xz"), *names], check=True)
        self.path.write_text(json.dumps(manifest, ensure_ascii=False, indent=1) + "\n", encoding="utf-8")


def recordings(*names: str) -> list[Recording]:
    """Returns the recordings with these names, of all releases."""
    return [Recording(path) for name in names for path in sorted(DATA.glob(f"*/{name}.json"))]
