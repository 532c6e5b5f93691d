#!/usr/bin/env bash
# Builds parts of release 0.1.0, for the tests of compatibility. The sources come from the git history.
#
# Usage: scripts/old-release.sh commit | kvserver | programs [CTEST-OPTION...]
#   commit    print the commit of the release; fails if this clone does not have it
#   kvserver  build its kvserver with its own library, as build/old/source/build/release/bin/kvserver
#   programs  build its samples and examples against the library in build/release, and run them with its own tests
set -euo pipefail
# shellcheck source=scripts/lib/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"
cd "$project_root"

commit=912d36e31a2f8fa8a79d23a4408ebd9aca907feb
work=$project_root/build/old
source=$work/source
jobs=${LIBRAFT_JOBS:-$(getconf _NPROCESSORS_ONLN 2>/dev/null || echo 2)}
joined=(-DCMAKE_UNITY_BUILD=ON -DCMAKE_UNITY_BUILD_BATCH_SIZE=6) # saves time
launcher=()
! command -v ccache >/dev/null || launcher=(-DCMAKE_CXX_COMPILER_LAUNCHER=ccache)

need_history() {
  local reason
  need_programs git
  reason=$(git cat-file -e "$commit^{commit}" 2>&1) ||
    die "the git history is missing: commit ${commit:0:7} (release 0.1.0) cannot be read. git says: $reason
In a shallow clone, run 'git fetch --unshallow'. An archive of the sources has no history: use 'git clone'."
}

unpack() {
  need_history
  [ "$(cat "$work/commit" 2>/dev/null)" != "$commit" ] || return 0
  rm -rf "$work"
  mkdir -p "$source"
  git archive "$commit" | tar -x -C "$source"
  echo "$commit" >"$work/commit"
}

# quietly COMMAND...: prints the output only if the command fails.
quietly() {
  "$@" >"$work/build.log" 2>&1 || { tail -n 80 "$work/build.log" >&2 && fail "$*"; }
}

build_kvserver() {
  cd "$source"
  quietly cmake --preset release "${launcher[@]}" "${joined[@]}" -DLIBRAFT_WERROR=OFF \
    -DLIBRAFT_BUILD_TESTS=OFF -DLIBRAFT_BUILD_BENCHMARKS=OFF
  quietly cmake --build build/release -j "$jobs" --target kvserver
  note "built $source/build/release/bin/kvserver"
}

test_programs() { # options of ctest
  rm -rf "$work/prefix"
  quietly cmake --install build/release --prefix "$work/prefix"
  quietly cmake -S tests/compatibility/old_programs -B "$work/programs" -G Ninja "${launcher[@]}" \
    -DOLD_SOURCE="$source" -DCMAKE_PREFIX_PATH="$work/prefix"
  quietly cmake --build "$work/programs" -j "$jobs"
  ctest --test-dir "$work/programs" --no-tests=error --output-on-failure --timeout 300 "$@"
}

case "${1:-}" in
  -h | --help) print_usage ;;
  commit)
    need_history
    echo "$commit"
    ;;
  kvserver)
    unpack
    build_kvserver
    ;;
  programs)
    unpack
    test_programs "${@:2}"
    ;;
  *) die "needs commit, kvserver or programs (see --help)" ;;
esac
