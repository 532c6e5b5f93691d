#!/usr/bin/env bash
# waivers.sh ROOT: checks that docs/internals/checks.md lists each waiver of the simulator with its share.
set -euo pipefail
cd "${1:?the root of the project}"
defined=$(sed -nE 's/^ *ROW\(([a-z_]+), ([0-9]+), "(.*)"\).*/\1 \2 \3/p' libraft/testkit/src/run/waivers.hpp | sort)
listed=$(sed -nE 's/^\| .([a-z_]+). \| ([0-9]+) % \| (.*) \|$/\1 \2 \3/p' docs/internals/checks.md | sort)
if [[ -z $defined ]] || ! diff <(echo "$defined") <(echo "$listed"); then
  echo "< only in waivers.hpp, > only in docs/internals/checks.md"
  exit 1
fi
echo "$(wc -l <<<"$defined") waivers"
