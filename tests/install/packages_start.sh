#!/usr/bin/env bash
# packages_start.sh FOLDER: each program of the Debian packages in this folder starts without the compiler that built it.
# It may load only files of these packages and of Debian's. scripts/package.sh calls this after each build.
set -euo pipefail
# shellcheck source=scripts/lib/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/../../scripts/lib/common.sh"
catch_exit
make_scratch packages

for package in "${1:?the folder with the packages}"/*.deb; do dpkg-deb -x "$package" "$scratch"; done
# Debian's own runtime, by the names that its files have for the loader. This machine may give these names to a newer one.
mkdir "$scratch/debian"
for file in $(dpkg -L libstdc++6 libgcc-s1 | grep -E '\.so[.0-9]*$'); do
  [ -L "$file" ] || ln -s "$file" "$scratch/debian/$(patchelf --print-soname "$file")"
done
libraries=lib/$(dpkg-architecture -q DEB_HOST_MULTIARCH)
as_installed=(env -i "LD_LIBRARY_PATH=$scratch/usr/$libraries:$scratch/debian")

started=0
for file in "$scratch"/usr/bin/* "$scratch/usr/$libraries"/*.so; do
  [[ $(file --brief --dereference "$file") == ELF* ]] || continue
  loaded=$("${as_installed[@]}" ldd -r "$file" 2>&1)
  ! grep -E 'not found|undefined symbol' <<<"$loaded" || fail "${file#"$scratch"} needs more than its packages bring"
  ! grep -F '=> ' <<<"$loaded" | grep -vF -e "=> $scratch/" -e "=> /usr/$libraries/" -e "=> /$libraries/" ||
    fail "${file#"$scratch"} loads a library that only this machine has"
  [[ $file == *.so ]] || { "${as_installed[@]}" "$file" --help >/dev/null && started=$((started + 1)); } ||
    fail "${file#"$scratch"} does not start"
done
[ "$started" -gt 0 ] || fail "the packages have no program"
note "$started packaged programs start with Debian's libraries"
