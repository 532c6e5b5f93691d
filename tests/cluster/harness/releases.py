"""The releases from which a cluster can upgrade. scripts/old-release.sh builds their servers."""

from dataclasses import dataclass
from pathlib import Path

# The newest cluster version of each release.
CLUSTER_VERSIONS = {"0.1.0": 2, "0.10.0": 6}
NEW_VERSION = 7  # kNewestClusterVersion


@dataclass(frozen=True)
class OldRelease:
    cluster_version: int
    kvserver: Path  # its other programs are in the same folder
