#!/usr/bin/env bash
# folder_size.sh ROOT: checks that no folder of libraft/src but core/ has more than 16 units. A unit is a header, a source
# file, or both with one name.
set -euo pipefail
cd "${1:?the root of the project}"
find libraft/src -type f \( -name '*.hpp' -o -name '*.cpp' \) -not -path 'libraft/src/core/*' | sed 's/\.[ch]pp$//' |
  sort -u | sed 's|/[^/]*$||' | sort | uniq -c | awk '
    $1 > 16 { print $2 " has " $1 " units. Give a part of them a folder"; failed = 1 }
    END { exit failed || NR == 0 }'
