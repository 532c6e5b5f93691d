#!/usr/bin/env bash
# cached_compiler.sh COMPILER ARGUMENT... SOURCE: a compiler launcher that lets all clones share the entries of ccache.
# CMake joins sources by their absolute paths, so this compiles a copy of the joined file with relative ones.
set -euo pipefail
source=${*: -1}
root=${BASH_SOURCE[0]%/scripts/lib/*}
# In depend mode ccache compares the headers themselves. Comparing preprocessed text would miss changed comments, after
# which g++ rejects its precompiled header.
export CCACHE_BASEDIR=$root CCACHE_NOHASHDIR=1 CCACHE_DEPEND=1
export CCACHE_SLOPPINESS=pch_defines,time_macros,include_file_mtime,include_file_ctime
relative_root=$(realpath --relative-to=. "$root")
set -- "${@/#-fsanitize-ignorelist="$root"/-fsanitize-ignorelist=$relative_root}"

# A precompiled header of clang contains absolute paths. So each clone makes its own, and ccache knows it by a checksum
# of its inputs.
export CCACHE_PCH_EXTSUM=1
if [[ $source == */cmake_pch.hxx.cxx && $* == *-emit-pch* && $* =~ -MF\ ([^ ]+)\ -o\ ([^ ]+) ]]; then
  "$@"
  sed '1s/^[^:]*://; s/\\$//' "${BASH_REMATCH[1]}" | xargs cat | sha256sum >"${BASH_REMATCH[2]}.sum"
  exit
fi
[[ $* != *-include-pch* ]] || set -- "${@/#"$PWD"\//}" # ccache does not look behind -Xclang

# ccache would count an old precompiled header as an input of the new one, which no other clone could then share.
# And if it cannot tell GCC by its name, as behind a wrapper script, it would compare the times of the headers.
if [[ $source == */cmake_pch.hxx.cxx ]]; then
  rm -f "${source%.cxx}.gch"
  export CCACHE_COMPILERTYPE=gcc
fi
[[ $source =~ ([^/]+)\.dir/Unity/([^/]+)$ ]] || exec ccache "$@"
copy=.${BASH_REMATCH[1]}-${BASH_REMATCH[2]}
text=$(<"$source")
printf '%s\n' "${text//"\"$root/"/\"$relative_root/}" >"$copy"
touch -r "$source" "$copy" # or ninja 1.12 would see an input that is newer than the start of this command
exec ccache "${@:1:$#-1}" "$copy"
