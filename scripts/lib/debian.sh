# shellcheck shell=bash disable=SC2154  # project_root comes from common.sh
# Base systems of Debian, in which tests run. Source common.sh and compilers.sh first.

# this_release: prints the code name of this Debian release, such as bookworm.
this_release() { (. /etc/os-release 2>/dev/null && echo "${VERSION_CODENAME:-}"); }

# The first Debian mirror that apt uses on this system.
debian_mirror() {
  local release mirror
  release=$(this_release)
  # shellcheck disable=SC2016  # apt-get expands these
  mirror=$(apt-get indextargets --format '$(SITE) $(RELEASE)' 2>/dev/null | sed -n "s/ $release\$//p" | head -n 1)
  echo "${mirror:-http://deb.debian.org/debian}"
}

# install_debian RELEASE FOLDER [OPTION...]: installs the base system of this release, unless the folder contains it.
install_debian() {
  local release=$1 root=$2 mirror
  shift 2
  [ "$(id -u)" -eq 0 ] || die "needs root, because it runs another Debian system"
  command -v debootstrap >/dev/null || die "needs debootstrap. Install it with: apt-get install debootstrap"
  unshare --mount true 2>/dev/null || die "this system does not allow mounts (is it a container without privileges?)"
  [ ! -e "$root/installed" ] || return 0
  mirror=$(debian_mirror)
  note "installing the base system of Debian $release from $mirror"
  rm -rf "$root"
  mkdir -p "$root"
  unshare --mount debootstrap --variant=minbase "$@" "$release" "$root" "$mirror" >"$root.log" 2>&1 ||
    { tail -n 20 "$root.log" >&2 && die "debootstrap failed; its output is in $root.log"; }
  touch "$root/installed"
}

# lend_tools FOLDER: gives the system in this folder the GCC and the CMake of this one, because Debian's are too old. Only
# the programs that this GCC links there find its libstdc++.
lend_tools() {
  local root=$1 gcc cmake prefix
  gcc=$(gcc_folder) cmake=$(realpath "$(command -v cmake)")
  for prefix in "${gcc%/lib*/gcc/*}" "${cmake%/bin/*}"; do
    [ "$prefix" != /usr ] || die "needs a GCC and a CMake outside /usr, such as those of conda-forge"
    mkdir -p "$root$prefix"
    cp -au --reflink=auto "$prefix/." "$root$prefix"
  done
  wrap_gcc "$(gcc_driver)" "$root/usr/local/bin" "-Wl,-rpath,$(dirname "$(realpath "$(g++ -print-file-name=libstdc++.so.6)")")"
  ln -sf "${cmake%/*}"/{cmake,cpack,ctest} "$root/usr/local/bin/"
}
