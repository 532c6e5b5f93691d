#!/usr/bin/env bash
# commands.sh ROOT: checks the shell commands in all documents: the scripts, the programs, the presets of CMake and the
# options exist. Other tests run the commands of most guides. Some, such as benchmarks, would take too long.
set -euo pipefail
cd "${1:?the root of the project}"

failures=0
complain() {
  echo "$place: $*"
  failures=$((failures + 1))
}

# is_target NAME: succeeds if CMake builds a program of this name.
is_target() { grep -rqE --include=CMakeLists.txt "^ *(add_executable|libraft_[a-z]+)\($1\b" libraft tests examples; }

check_line() {
  local word previous='' sources=() # where the options of the present command are described
  for word in $1; do
    case $word in
      scripts/*)
        [ -f "$word" ] || complain "$word does not exist"
        sources=("$word")
        ;;
      build/*/bin/*)
        is_target "${word##*/}" || complain "${word##*/} is not a program of this project"
        sources=(libraft tests examples)
        ;;
      raft_* | raftctl | kvserver) sources=(libraft tests examples) ;;
      cmake | ctest | sudo | curl | tar) sources=() ;;
      --*)
        [ "${#sources[@]}" -eq 0 ] || grep -rqF -- "${word%%=*}" "${sources[@]}" ||
          complain "${sources[0]} has no option $word"
        ;;
    esac
    case $previous in
      --preset) jq -e --arg name "$word" '.configurePresets | any(.name == $name)' CMakePresets.json >/dev/null ||
        complain "there is no preset $word" ;;
      --target) is_target "$word" || complain "there is no target $word" ;;
    esac
    previous=$word
  done
}

lines=0
while IFS= read -r line; do
  place=${line%%:::*}
  check_line "${line#*:::}"
  lines=$((lines + 1))
done < <(awk '
  FNR == 1 { is_inside = 0 }
  /^ *```/ { is_inside = $0 ~ /```sh$/; next }
  is_inside { sub(/(^| +)#.*/, ""); if ($0 ~ /[^ ]/) print FILENAME ":" FNR ":::" $0 }
' ./*.md docs/*.md docs/*/*.md tests/README.md tests/*/README.md)

[ "$lines" -ge 50 ] || { place=commands.sh && complain "found only $lines commands"; }
echo "$lines commands, $failures errors"
[ "$failures" -eq 0 ]
