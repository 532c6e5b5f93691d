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

build_program() { # target
  local build=$project_root/build/release log=$project_root/build/run-build.log options=()
  bash "$project_root/scripts/setup.sh" --run || die "the required packages are missing"
  mkdir -p "$project_root/build"
  if [ ! -e "$build/build.ninja" ]; then
    options=(-DLIBRAFT_BUILD_TESTS=OFF -DLIBRAFT_BUILD_BENCHMARKS=OFF)
    # Other compilers than those of the tests may have other warnings, and may not be called g++.
    command -v apt-get >/dev/null || options+=(-DLIBRAFT_WERROR=OFF -DCMAKE_CXX_COMPILER="${CXX:-c++}")
    ! command -v ccache >/dev/null || options+=(-DCMAKE_CXX_COMPILER_LAUNCHER=ccache)
    (cd "$project_root" && cmake --preset release "${options[@]}") >"$log" 2>&1 ||
      { tail -n 30 "$log" >&2 && die "cmake failed. Its output is in $log"; }
  fi
  [ -x "$build/bin/$1" ] || note "building $1; this takes a few minutes the first time"
  ninja -C "$build" "$1" >"$log" 2>&1 ||
    { tail -n 40 "$log" >&2 && die "the build failed. Its output is in $log"; }
}
