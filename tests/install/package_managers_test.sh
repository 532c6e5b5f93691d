#!/usr/bin/env bash
# Gets libraft as users do, from the newest commit, and runs a program with it. The stage `package-managers` calls it.
#
# Usage: package_managers_test.sh STEP...
#   fetch   a project that uses FetchContent with a git URL
#   conan   `conan create`. Local recipes wrap the system's packages, so Conan Center is not needed
#   docker  the commands of the Dockerfile, in two minimal Debian systems; needs root
#
# conan and docker need micromamba. The files are kept in build/package-managers.
#
# shellcheck disable=SC2317  # steps are called by name
set -euo pipefail
# shellcheck source=scripts/lib/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/../../scripts/lib/common.sh"
# shellcheck source=scripts/lib/compilers.sh
. "$project_root/scripts/lib/compilers.sh"
# shellcheck source=scripts/lib/debian.sh
. "$project_root/scripts/lib/debian.sh"

work=$project_root/build/package-managers
checkout=$work/checkout

step_fetch() {
  local project=$work/fetch
  rm -rf "$project"
  mkdir -p "$project"
  cp "$checkout/docs/samples/local_cluster.cpp" "$project"
  {
    printf 'cmake_minimum_required(VERSION 4.4)\nproject(user LANGUAGES CXX)\nadd_executable(my_service local_cluster.cpp)\n'
    awk '/^include\(FetchContent\)/, /^```/ { if (!/^```/) print }' "$checkout/README.md" |
      sed -E "s,(GIT_REPOSITORY) [^ )]+,\1 file://$checkout,; s,(GIT_TAG) [^ )]+,\1 $(git -C "$checkout" rev-parse HEAD),"
  } >"$project/CMakeLists.txt"
  cmake -S "$project" -B "$project/build" -G Ninja
  cmake --build "$project/build" --parallel 2
  "$project/build/my_service"
}

step_conan() {
  local package
  from_conda_forge create "$work/conan" conan
  export CONAN_HOME=$work/conan/home
  conan() { "$work/conan/bin/conan" "$@"; }
  conan profile detect
  echo 'compiler: {gcc: {version: ["16"]}}' >"$CONAN_HOME/settings_user.yml" # which Conan 2.26 does not know
  for package in asio:1.22.1 fmt:9.1.0 openssl:3.0.0 xxhash:0.8.1; do
    conan export "$checkout/tests/install/system_package" --name "${package%:*}" --version "${package#*:}"
  done
  conan create "$checkout/packaging/conan" --build=missing --no-remote --settings compiler.cppstd=23
}

step_docker() {
  local release builder=$work/builder image=$work/image
  release=$(this_release)
  install_debian "$release" "$work/minimal"
  rm -rf "$builder" "$image"
  for root in "$builder" "$image"; do
    cp -a --reflink=auto "$work/minimal" "$root"
    cp /etc/resolv.conf /etc/hosts "$root/etc/"
  done
  # shellcheck disable=SC2016  # the inner shell expands these
  inside() { # root, commands
    unshare --mount --pid --fork --kill-child bash -c 'mount -t proc proc "$1/proc" && mount --rbind /dev "$1/dev" &&
      exec chroot "$1" /usr/bin/env -i LANG=C.UTF-8 PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin bash -euc "$2"' bash "$@" </dev/null
  }
  run_of() { sed -z 's/\\\n//g' "$checkout/packaging/docker/Dockerfile" | sed -nE 's/^RUN (--mount=\S+ +)?//p' | sed -n "$1p"; }
  cp -a "$checkout" "$builder/libraft"
  need_programs micromamba
  cp "$(command -v micromamba)" "$builder/usr/local/bin/"
  [ ! -d /usr/local/share/ca-certificates ] || cp -rL /usr/local/share/ca-certificates "$builder/usr/local/share/" # for a proxy
  inside "$builder" "cd /libraft; $(run_of 1)"
  cp -a "$builder/libraft/build/packages/deb" "$image/deb"
  inside "$image" "$(run_of 2)"
  # The node has its own network, and the environment of compose.yml for a cluster of one.
  unshare --net bash -c "ip link set lo up; $(declare -f inside); inside \"\$@\"" bash "$image" '
    KV_BIND=0.0.0.0 KV_ALLOW_INSECURE=1 KV_ADVERTISE=localhost:8080 RAFT_DATA_DIR=/var/lib/kvserver \
      setpriv --reuid=_kvserver --regid=_kvserver --clear-groups kvserver &
    timeout 30 bash -c "until raftctl status; do sleep 0.2; done"'
}

[ $# -gt 0 ] || die "needs at least one of the steps fetch, conan and docker"
rm -rf "$checkout"
git clone --quiet "$project_root" "$checkout"
for step in "$@"; do
  declare -F "step_$step" >/dev/null || die "there is no step '$step'"
  note "--- $step"
  "step_$step"
done
note "PASS: $*"
