# shellcheck shell=bash disable=SC2034,SC2154,SC2120,SC2119  # variables are shared with the calling script
# Finds or builds the programs of the project. Source common.sh or portable.sh first.

# ensure_kvserver: sets KVSERVER to the path of the program. Unless the caller chose one, it is the release build.
ensure_kvserver() {
  if [ -n "${KVSERVER:-}" ]; then
    [ -x "$KVSERVER" ] || die "'$KVSERVER' is not a program"
    KVSERVER=$(cd "$(dirname "$KVSERVER")" && pwd)/$(basename "$KVSERVER")
    return
  fi
  build_program kvserver
  KVSERVER=$project_root/build/release/bin/kvserver
}

# ensure_linearizability: sets LINEARIZABILITY to the path of raft_linearizability. Unless the caller chose one, it is
# the one next to the kvserver, or the release build.
ensure_linearizability() {
  LINEARIZABILITY=${LINEARIZABILITY:-$(dirname "$KVSERVER")/raft_linearizability}
  [ ! -x "$LINEARIZABILITY" ] || return 0
  build_program raft_linearizability
  LINEARIZABILITY=$project_root/build/release/bin/raft_linearizability
}

# ensure_raft_bench: sets RAFT_BENCH to the path of the program. Unless the caller chose one, it is the release build.
ensure_raft_bench() {
  if [ -n "${RAFT_BENCH:-}" ]; then
    [[ -f $RAFT_BENCH && -x $RAFT_BENCH ]] || die "'$RAFT_BENCH' is not a program"
    RAFT_BENCH=$(cd "$(dirname "$RAFT_BENCH")" && pwd)/$(basename "$RAFT_BENCH")
    return
  fi
  build_program raft_bench
  RAFT_BENCH=$project_root/build/release/bin/raft_bench
}

# configure_preset PRESET OPTION...: CMake reads these variables only for a new folder. So a build that a user has begun
# by hand keeps its commands, and nothing is compiled twice.
configure_preset() (
  cd "$project_root" || exit
  if command -v ccache >/dev/null && [ "$(uname)" = Linux ]; then
    export CMAKE_CXX_COMPILER_LAUNCHER="bash;$project_root/scripts/lib/cached_compiler.sh"
  fi
  cmake --preset "$@"
)

# Speeds up compilers and searches by up to a tenth. Not for tests of processes, some of which measure their memory.
use_huge_pages() { export GLIBC_TUNABLES=${GLIBC_TUNABLES:-glibc.malloc.hugetlb=1}; }

# build_targets FOLDER LOG TARGET...: prints a line for each compiled unit, and the compiler's messages if the build fails.
build_targets() (
  set -o pipefail
  use_huge_pages
  step='^\[[0-9]+/[0-9]+\] '
  NINJA_STATUS='[%f/%t] ' ninja -C "$1" -j "${LIBRAFT_JOBS:-$(getconf _NPROCESSORS_ONLN)}" -k 0 "${@:3}" 2>&1 | tee "$2" |
    while IFS= read -r line; do
      [[ ! $line =~ ($step)Building.*/([^/]+)\.dir/ ]] || note "${BASH_REMATCH[1]}compiled ${BASH_REMATCH[2]}"
    done && exit
  grep -vE "$step" "$2" | tail -n 150 >&2
  exit 1
)

build_program() { # target
  local build=$project_root/build/release log=$project_root/build/run-build.log
  bash "$project_root/scripts/setup.sh" --run || exit
  mkdir -p "$project_root/build"
  [ -e "$build/build.ninja" ] || configure_preset default >"$log" 2>&1 ||
    { tail -n 30 "$log" >&2 && die "cmake failed. Its output is in $log"; }
  [ -x "$build/bin/$1" ] || note "building $1; this takes a few minutes the first time"
  build_targets "$build" "$log" "$1" >&2 || die "the build failed. Its output is in $log"
}
