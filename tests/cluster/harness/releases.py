"""The cluster versions of versions.hpp."""

FLOOR_VERSION = 9  # kOldestClusterVersion, and the newest version of the old release in scripts/old-release.sh
NEW_VERSION = 10  # kNewestClusterVersion
