#!/usr/bin/env bash
# compile_alone_selftest.sh ROOT: neither a shared header nor the cache of compile-alone.py hides a missing include.
set -u
# shellcheck source=scripts/lib/common.sh
. "${1:?the root of the project}/scripts/lib/common.sh"
command -v clang++-22 >/dev/null || exit 77
catch_exit
make_scratch alone
cd "$scratch" || exit 1

printf '#pragma once\nstruct Entry {};\n' >entry.hpp
printf '#pragma once\n#include "entry.hpp"\n' >log.hpp
printf '#include "entry.hpp"\n#include "log.hpp"\nEntry first;\n' >first.cpp
printf '#include "log.hpp"\nEntry second;\n' >second.cpp
# Enough headers for a chain of two precompiled ones: three sources share the first, and two the second.
for number in {1..30}; do
  echo '#pragma once' >"$number.hpp"
  echo "#include \"$number.hpp\"" | tee -a first.cpp >>second.cpp
done
printf '#include "%s.hpp"\n' {1..20} >third.cpp
touch -d yesterday ./*pp
jq -n '[$ARGS.positional[] | {file: ., command: "clang++-22 -o object -c source"}]' --args "$scratch"/*.cpp >commands.json

expect() { # the exit status, a part of the output
  local output
  output=$(XDG_CACHE_HOME=$scratch python3 "$project_root/scripts/compile-alone.py" --commands commands.json 2>&1)
  [[ $? == "$1" && $output == *"$2"* ]] || fail "expected the status $1 and '$2' after: $output"
}

expect 0 '3 of 3 sources compile alone'
printf '#pragma once\n#ifdef OTHER_SYSTEM\n#include "entry.hpp"\n#endif\n' >log.hpp
expect 1 'second.cpp does not compile alone'
expect 1 '2 of 3 sources compile alone'
