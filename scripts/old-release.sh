#!/usr/bin/env bash
# Builds parts of the previous release, for the tests of compatibility. The sources come from the git history.
#
# Usage: scripts/old-release.sh commit | servers | programs [CTEST-OPTION...]
#   commit    print the commit of release 0.1.0, for scripts/lint.py; fails if this clone does not have it
#   servers   build the servers of the previous release with its own library, in build/old/bin
#   programs  build its samples and examples against the library in build/release, and run them with its tests
set -euo pipefail
# shellcheck source=scripts/lib/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"
cd "$project_root"

release=0.13.0
commit=79d3e37c30cf46ea86bf1705a35f0747cfb5e274
first_commit=912d36e31a2f8fa8a79d23a4408ebd9aca907feb
work=$project_root/build/old
source=$work/source
jobs=${LIBRAFT_JOBS:-$(getconf _NPROCESSORS_ONLN 2>/dev/null || echo 2)}
launcher=()
! command -v ccache >/dev/null || launcher=(-DCMAKE_CXX_COMPILER_LAUNCHER=ccache)

need_history() { # commit, release
  local reason
  need_programs git
  reason=$(git cat-file -e "$1^{commit}" 2>&1) ||
    die "the git history is missing: commit ${1:0:7} (release $2) cannot be read. git says: $reason
In a shallow clone, run 'git fetch --unshallow'. An archive of the sources has no history: use 'git clone'."
}

unpack() {
  need_history "$commit" "$release"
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

build_servers() {
  local flags='-Og -DNDEBUG -DXXH_NO_INLINE_HINTS=1' # -Og saves time, but cannot inline what xxHash demands
  unpack
  quietly cmake -S "$source" --preset release "${launcher[@]}" -DCMAKE_UNITY_BUILD=ON -DCMAKE_UNITY_BUILD_BATCH_SIZE=6 \
    -DLIBRAFT_WERROR=OFF -DLIBRAFT_BUILD_TESTS=OFF -DLIBRAFT_BUILD_BENCHMARKS=OFF "-DCMAKE_CXX_FLAGS_RELEASE=$flags"
  quietly cmake --build "$source/build/release" -j "$jobs" --target kvserver sharded
  ln -sfn "$source/build/release/bin" "$work/bin"
  note "built kvserver and sharded of release $release in $work/bin"
}

test_programs() { # options of ctest
  unpack
  rm -rf "$work/prefix"
  quietly cmake --install build/release --prefix "$work/prefix"
  quietly cmake -S tests/compatibility -B "$work/programs" -G Ninja "${launcher[@]}" \
    -DOLD_RELEASE="$release" -DOLD_SOURCE="$source" -DCMAKE_PREFIX_PATH="$work/prefix"
  quietly cmake --build "$work/programs" -j "$jobs"
  ctest --test-dir "$work/programs" --no-tests=error --output-on-failure --timeout 300 "$@"
}

case "${1:-}" in
  -h | --help) print_usage ;;
  commit)
    need_history "$first_commit" 0.1.0
    echo "$first_commit"
    ;;
  servers) build_servers ;;
  programs) test_programs "${@:2}" ;;
  *) die "needs commit, servers or programs (see --help)" ;;
esac
