#!/usr/bin/env bash
# headers_compile.sh ROOT COMPILER FOLDER [--together]: checks that each public header compiles without other
# includes, also if it is included twice. With --together, one file includes all headers. Writes to the folder.
# With ccache, this is fast if no header has changed. Without this compiler, the test is skipped (exit status 77).
set -euo pipefail
root=${1:?the root of the project}
folder=${3:?a folder for the results}
# shellcheck source=scripts/lib/compilers.sh
. "$root/scripts/lib/compilers.sh"
use_compiler "$2" || exit 77

flags=(-std=c++23 -Wall -Wextra -Wpedantic -Wshadow -Wconversion -Wsign-conversion
  -Wold-style-cast -Wnon-virtual-dtor -Werror -DASIO_STANDALONE -DASIO_NO_DEPRECATED
  -I"$root/libraft/include" -I"$root/libraft/testkit/include" -I"$root/libraft/readable/include"
  -I"$root/libraft/http/include" -I"$root/libraft/admin/include")
[ "$2" != clang++ ] || flags+=(-DASIO_HAS_CO_AWAIT=1)

command=("${compiler[@]}")
! command -v ccache >/dev/null || command=(ccache "${compiler[@]}")
mkdir -p "$folder"
cd "$folder"

compile() {
  local header=$1 file=${1//\//-}.cpp
  shift
  printf '#include <%s>\n#include <%s>\n' "$header" "$header" >"$file"
  if ! "$@" -c "$file" -o "$file.o"; then
    echo "does not compile alone: $header"
    return 1
  fi
}
export -f compile

headers() {
  for part in "" testkit/ http/ readable/ admin/; do (cd "$root/libraft/${part}include" && find libraft -name '*.hpp'); done | sort
}

if [ "${4:-}" = --together ]; then
  headers | sed 's/.*/#include <&>/; p' >together.cpp
  "${command[@]}" "${flags[@]}" -c together.cpp -o together.o
else
  headers | xargs -P 2 -I{} bash -c 'compile "$@"' compile {} "${command[@]}" "${flags[@]}"
fi
