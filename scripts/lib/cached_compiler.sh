#!/usr/bin/env bash
# cached_compiler.sh COMPILER ARGUMENT... SOURCE: a compiler launcher that lets all clones share the entries of ccache.
# CMake joins sources by their absolute paths, so this compiles a copy of the joined file with relative ones.
set -euo pipefail
source=${*: -1}
# ccache would count an old precompiled header as an input of the new one, which no other clone could then share.
[[ $source != */cmake_pch.hxx.cxx ]] || rm -f "${source%.cxx}.gch"
[[ $source =~ ([^/]+)\.dir/Unity/([^/]+)$ ]] || exec ccache "$@"
copy=.${BASH_REMATCH[1]}-${BASH_REMATCH[2]}
root=${BASH_SOURCE[0]%/scripts/lib/*}
text=$(<"$source")
printf '%s\n' "${text//"\"$root/"/\"$(realpath --relative-to=. "$root")/}" >"$copy"
exec ccache "${@:1:$#-1}" "$copy"
