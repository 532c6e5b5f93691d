#!/usr/bin/env bash
# packages_test.sh FOLDER: installs, runs and purges the Debian packages in this folder on a clean system.
#
# debootstrap installs the system in build/package-test/, and systemd-nspawn boots it with its own network. There,
# packages_inside.sh does the test. Needs root and the packages debootstrap and systemd-container.
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
# shellcheck source=scripts/lib/common.sh
. "$here/../../scripts/lib/common.sh"
# shellcheck source=scripts/lib/compilers.sh
. "$project_root/scripts/lib/compilers.sh"
# shellcheck source=scripts/lib/debian.sh
. "$project_root/scripts/lib/debian.sh"

packages=${1:?the folder with the packages}
command -v systemd-nspawn >/dev/null || die "needs systemd-nspawn. Install it with: apt-get install systemd-container"
release=$(this_release)
base=$project_root/build/package-test/$release
root=$project_root/build/package-test/root
install_debian "$release" "$base" --include=systemd,curl,libc6-dev,binutils,pkg-config

remove_root() { rm -rf "$root"; }
catch_exit
on_exit remove_root
remove_root
cp -a --reflink=auto "$base" "$root"
lend_tools "$root" # for the user of libraft-cpp-dev
mkdir "$root/test"
cp "$packages"/*.deb "$here/packages_inside.sh" "$project_root"/docs/{reference/packages.md,samples/local_cluster.cpp} "$root/test"
printf '127.0.0.1 localhost\n::1 localhost ip6-localhost ip6-loopback\n' >"$root/etc/hosts" # as Debian's installer does
cat >"$root/etc/systemd/system/packages-test.service" <<'END'
[Unit]
SuccessAction=exit
FailureAction=exit
[Service]
Type=oneshot
ExecStart=bash /test/packages_inside.sh
StandardOutput=append:/test/log
StandardError=inherit
END

system=(timeout --foreground --kill-after=20 300 systemd-nspawn --quiet --register=no --keep-unit --directory="$root")
# The booted system has no network, so apt gets the packages of Debian before.
"${system[@]}" bash -c 'apt-get -qq update && apt-get -qq install --no-install-recommends --download-only /test/*.deb' \
  </dev/null >"$root.log" 2>&1 || { cat "$root.log" && fail "apt cannot resolve the dependencies"; }

status=0
"${system[@]}" --private-network --boot systemd.unit=packages-test.service </dev/null >"$root.log" 2>&1 || status=$?
cat "$root/test/log" || true
[ "$status" -eq 0 ] || fail "the test in the clean system ended with $status. The output of the system is in $root.log"
