#!/usr/bin/env bash
# Builds parts of earlier releases, for the tests of compatibility. The sources come from the git history.
#
# Usage: scripts/old-release.sh commit | servers | programs [CTEST-OPTION...]
#   commit    print the commit of release 0.1.0; fails if this clone does not have it
#   servers   build the servers of each release with its own library, in build/old/RELEASE/bin
#   programs  build the samples and examples of each release against the library in build/release, and run them with
#             the tests of that release
set -euo pipefail
# shellcheck source=scripts/lib/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"
cd "$project_root"

# tests/cluster/harness/releases.py lists the same releases.
releases=(0.1.0 0.10.0 0.11.0 0.12.0)
declare -A commits=([0.1.0]=912d36e31a2f8fa8a79d23a4408ebd9aca907feb [0.10.0]=7f981f49910b6c31f5d43f091be8986efdd6a412
  [0.11.0]=668aed55305d7150c78980ea6a9f18ad72446102 [0.12.0]=c9e917da28bd3ac3c7ab8eb77dfeda8c99e704ac)
work=$project_root/build/old
jobs=${LIBRAFT_JOBS:-$(getconf _NPROCESSORS_ONLN 2>/dev/null || echo 2)}
joined=(-DCMAKE_UNITY_BUILD=ON -DCMAKE_UNITY_BUILD_BATCH_SIZE=6) # saves time
launcher=()
! command -v ccache >/dev/null || launcher=(-DCMAKE_CXX_COMPILER_LAUNCHER=ccache)

need_history() { # release
  local reason commit=${commits[$1]}
  need_programs git
  reason=$(git cat-file -e "$commit^{commit}" 2>&1) ||
    die "the git history is missing: commit ${commit:0:7} (release $1) cannot be read. git says: $reason
In a shallow clone, run 'git fetch --unshallow'. An archive of the sources has no history: use 'git clone'."
}

unpack() { # release
  local folder=$work/$1 commit=${commits[$1]}
  need_history "$1"
  [ "$(cat "$folder/commit" 2>/dev/null)" != "$commit" ] || return 0
  rm -rf "$folder"
  mkdir -p "$folder/source"
  git archive "$commit" | tar -x -C "$folder/source"
  echo "$commit" >"$folder/commit"
}

# quietly COMMAND...: prints the output only if the command fails.
quietly() {
  "$@" >"$work/build.log" 2>&1 || { tail -n 80 "$work/build.log" >&2 && fail "$*"; }
}

build_servers() { # release
  local source=$work/$1/source servers=(kvserver)
  local flags='-Og -DNDEBUG -DXXH_NO_INLINE_HINTS=1' # -Og saves time, but cannot inline what xxHash demands
  [ ! -d "$source/examples/sharded" ] || servers+=(sharded)
  quietly cmake -S "$source" --preset release "${launcher[@]}" "${joined[@]}" -DLIBRAFT_WERROR=OFF \
    -DLIBRAFT_BUILD_TESTS=OFF -DLIBRAFT_BUILD_BENCHMARKS=OFF "-DCMAKE_CXX_FLAGS_RELEASE=$flags"
  quietly cmake --build "$source/build/release" -j "$jobs" --target "${servers[@]}"
  ln -sfn source/build/release/bin "$work/$1/bin"
  note "built ${servers[*]} in $work/$1/bin"
}

build_programs() { # release
  quietly cmake -S tests/compatibility/old_programs -B "$work/$1/programs" -G Ninja "${launcher[@]}" \
    -DOLD_RELEASE="$1" -DOLD_SOURCE="$work/$1/source" -DCMAKE_PREFIX_PATH="$work/prefix"
  quietly cmake --build "$work/$1/programs" -j "$jobs"
}

test_programs() { # options of ctest
  rm -rf "$work/prefix"
  quietly cmake --install build/release --prefix "$work/prefix"
  for_each_release build_programs
  printf 'subdirs("%s/programs")\n' "${releases[@]}" >"$work/CTestTestfile.cmake" # one run, and so one report
  ctest --test-dir "$work" --no-tests=error --output-on-failure --timeout 300 "$@"
}

for_each_release() { # function
  local release
  for release in "${releases[@]}"; do "$1" "$release"; done
}

case "${1:-}" in
  -h | --help) print_usage ;;
  commit)
    need_history 0.1.0
    echo "${commits[0.1.0]}"
    ;;
  servers)
    for_each_release unpack
    for_each_release build_servers
    ;;
  programs)
    for_each_release unpack
    test_programs "${@:2}"
    ;;
  *) die "needs commit, servers or programs (see --help)" ;;
esac
