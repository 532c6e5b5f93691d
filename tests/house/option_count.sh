#!/usr/bin/env bash
# option_count.sh ROOT: checks that a node has at most 46 options. A limit that no user needs belongs in base/limits.hpp.
set -euo pipefail
options_max=46
options=$(awk '/^struct (Core|Node)Options /, /^}/ { sub(/ *\/\/.*/, ""); sub(/ = .*;/, ";")
  if (/^  [^ (][^(]*;$/ && $1 != "CoreOptions") ++count } END { print count + 0 }' "${1:?the root of the project}/libraft/include/libraft/options.hpp")
echo "a node has $options options, and may have $options_max"
((options > 0 && options <= options_max))
