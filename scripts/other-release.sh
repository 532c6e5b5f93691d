#!/usr/bin/env bash
# Builds and tests the project on the other supported Debian release: on Debian 13 if this is Debian 12, and vice versa.
#
# Usage: scripts/other-release.sh [COMMAND...]
#   COMMAND...  what to run there, in the project's folder; default: scripts/test.sh, then the other Catch2 tests,
#               with warnings as errors
#
# debootstrap installs the base system of the other release in build/other-release/ and the command runs in it by
# chroot. The system and its build folder are kept, so that the next run is faster. Delete the folder to start afresh.
# It gets a copy of the GCC and the CMake of this system.
# Needs root, 6 GB of disk space and the package debootstrap.
set -u
# shellcheck source=scripts/lib/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"
# shellcheck source=scripts/lib/compilers.sh
. "$project_root/scripts/lib/compilers.sh"
# shellcheck source=scripts/lib/debian.sh
. "$project_root/scripts/lib/debian.sh"

case "${1:-}" in
  -h | --help)
    print_usage
    exit 0
    ;;
  -*) die "unknown option '$1' (see --help)" ;;
esac
[ $# -gt 0 ] || set -- bash -c 'scripts/test.sh --strict && scripts/test.sh --quick --strict --stage test-release'

release=$(this_release)
case "$release" in
  bookworm) other=trixie ;;
  trixie) other=bookworm ;;
  *) die "this system is neither Debian 12 (bookworm) nor Debian 13 (trixie)" ;;
esac
root=$project_root/build/other-release/$other
install_debian "$other" "$root"
lend_tools "$root"
mkdir -p "$root/libraft" "$root/libraft-build"
cp /etc/resolv.conf /etc/hosts "$root/etc/"

# The mounts and processes are in their own namespaces, which end with unshare. unshare itself ignores SIGTERM and Ctrl-C.
catch_exit
end_namespaces() { kill -KILL "$namespaces" 2>/dev/null; }
# shellcheck disable=SC2016  # the inner shell expands these
unshare --mount --pid --fork --kill-child bash -c '
  set -e
  project=$1 root=$2
  shift 2
  mount --bind "$root" "$root" # The tests that make namespaces need a root that is a mount point.
  mount --bind "$project" "$root/libraft"
  mount --bind "$root/libraft-build" "$root/libraft/build"
  mount -t proc proc "$root/proc"
  mount --rbind /dev "$root/dev"
  exec chroot "$root" /usr/bin/env -i HOME=/root LANG=C.UTF-8 TERM=dumb PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin \
    bash -c "cd /libraft && exec \"\$@\"" bash "$@"
' bash "$project_root" "$root" "$@" </dev/null &
namespaces=$!
on_exit end_namespaces
wait "$namespaces"
