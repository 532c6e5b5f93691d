"""The releases from which a cluster can upgrade. scripts/old-release.sh builds their servers."""

from dataclasses import dataclass
from pathlib import Path

# The newest cluster version of each release.
CLUSTER_VERSIONS = {"0.1.0": 2, "0.10.0": 6, "0.11.0": 7, "0.12.0": 8}
NEW_VERSION = 9  # kNewestClusterVersion
# An upgrade from these releases raises the cluster version.
WITH_OLDER_VERSION = [release for release, version in CLUSTER_VERSIONS.items() if version < NEW_VERSION]


@dataclass(frozen=True)
class OldRelease:
    cluster_version: int
    kvserver: Path  # its other programs are in the same folder
