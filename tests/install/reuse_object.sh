#!/usr/bin/env bash
# reuse_object.sh FIRST SECOND COMPILER ARGUMENT...: a compiler launcher for a second build of libraft in the folder
# SECOND. If the build in FIRST has compiled the same source with the same options, this copies its object. Otherwise it
# compiles. ccache cannot do this, because the generated sources of the two builds have different paths.
set -euo pipefail
first=${1:?the folder of the first build}
second=${2:?the folder of the second build}
shift 2

compile() {
  ! command -v ccache >/dev/null || exec ccache "$@"
  exec "$@"
}

options=() object='' source='' depfile='' previous=''
for argument in "$@"; do
  case "$previous $argument" in
    '-o '*) object=$argument ;;
    '-c '*) source=$argument ;;
    '-MF '*) depfile=$argument ;;
    '-MT '* | *' -o' | *' -c' | *' -MD' | *' -MT' | *' -MF') ;;
    *) options+=("${argument//"$second"/$first}") ;;
  esac
  previous=$argument
done

# CMake writes "COMPILER OPTIONS -o OBJECT -c SOURCE", with a backslash before each quote.
original_source=${source//"$second"/$first}
original=$(jq -r --arg file "$original_source" --arg options "${options[*]} -o " '
  first(.[] | select(.file == $file) | .command |= (gsub(" +"; " ") | gsub("\\\\"; "")) | select(.command | startswith($options))
    | .directory + "/" + (.command | ltrimstr($options) | split(" ")[0]))' \
  "$first/compile_commands.json" 2>/dev/null) || compile "$@"
[ -f "$original" ] || compile "$@"
text=$(<"$source")
[ "${text//"$second"/$first}" = "$(<"$original_source")" ] || compile "$@"

cp "$original" "$object"
[ -z "$depfile" ] || echo "$object: $source $original" >"$depfile"
echo "reused $original"
