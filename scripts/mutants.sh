#!/usr/bin/env bash
# Shows that the searches find deliberate bugs ("mutants").
#
# Usage: scripts/mutants.sh [ID... | all] [--minutes N] [--killer KILLER] [--check]
#   ID               the mutants to run, for example mP9; default: all
#   --minutes N      the time that a killer gets for one mutant; default 10
#   --killer KILLER  run this search instead of the one that the patch names, and accept each of its checks
#   --check          only check that each patch is complete and still applies
#
# A patch in tests/mutants names its killer, a search, and the check that must find the bug. The simulator starts at a
# fresh seed; the variable SEED repeats a run. The exit status is 1 if a mutant survives, or if a killer also fails
# without its mutant. The build and the output of the killers are in build/mutants. Needs Linux and g++.
#
# shellcheck source=scripts/lib/common.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"
# shellcheck source=scripts/lib/mutant_runs.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib/mutant_runs.sh"
set -uo pipefail

patches=$project_root/tests/mutants
work=$project_root/build/mutants
jobs=${LIBRAFT_JOBS:-$(getconf _NPROCESSORS_ONLN 2>/dev/null || echo 2)}
only_check=false other_killer='' minutes=10
chosen=()

# header_of PATCH FIELD: prints a field of the text before the diff.
header_of() { sed -n "/^diff --git/q; s/^$2: //p" "$1" | head -n 1; }
id_of() {
  local name=${1##*/}
  echo "${name%%-*}"
}
files_of() { sed -n 's|^+++ b/||p' "$1"; }

# killer_of PATCH, check_of PATCH: the search to run and the check that must fail in it.
killer_of() { [ -z "$other_killer" ] && header_of "$1" Killer || echo "$other_killer"; }
check_of() { [ -n "$other_killer" ] || header_of "$1" Check; }

# apply_in FOLDER GIT-APPLY-ARGUMENT...: ignores a repository around the folder.
apply_in() { (cd "$1" && GIT_CEILING_DIRECTORIES=${1%/*} git apply "${@:2}"); }

# check_patch PATCH: fails unless the patch has a complete header and applies.
check_patch() {
  local name=${1##*/} field
  [[ $(head -n 1 "$1") == "$(id_of "$1"): "* ]] || fail "$name: the first line must be '$(id_of "$1"): ' and a description"
  for field in Killer Check; do
    [ -n "$(header_of "$1" $field)" ] || fail "$name: the line '$field:' is missing"
  done
  [[ ! $(header_of "$1" Killer) =~ ^sim\ ([0-9]|.*--(first|seed|events)) ]] || fail "$name: a killer must not choose its seeds"
  ! files_of "$1" | grep -qvx 'libraft/src/.*\.cpp' || fail "$name: a mutant can change only .cpp files in libraft/src"
  apply_in "$project_root" --check "$1" || fail "$name no longer applies. Update it to the current sources"
}

# build_killers: builds them without a mutant, and sets `compiler` to the command that compiles the library.
build_killers() {
  local patch targets
  # shellcheck source=scripts/lib/build.sh
  source "$project_root/scripts/lib/build.sh"
  mapfile -t targets < <(for patch in "${chosen[@]}"; do killer_target "$(killer_of "$patch")"; done | sort -u)
  note "building ${targets[*]}"
  mkdir -p "$work"
  CXX=g++ configure_preset release -B "$work" -DLIBRAFT_WERROR=ON -DBUILD_SHARED_LIBS=ON \
    "-DCMAKE_PROJECT_libraft_INCLUDE=$patches/replaceable.cmake" >"$work/build.log" 2>&1 ||
    { tail -n 30 "$work/build.log" >&2 && die "cmake failed. Its output is in $work/build.log"; }
  build_targets "$work" "$work/build.log" "${targets[@]}" || die "the sources do not build without a mutant"
  # CMake writes "COMPILER OPTIONS -o OBJECT -c SOURCE", as words of a shell.
  eval "compiler=($(jq -r 'first(.[].command | select(test("libraft.dir/Unity/"))) | split(" -o ")[0]' \
    "$work/compile_commands.json"))"
  ! command -v ccache >/dev/null || compiler=(bash "$project_root/scripts/lib/cached_compiler.sh" "${compiler[@]}")
}

# build_mutant PATCH: compiles the changed files into $folder/mutant.so.
build_mutant() (
  cd "$project_root" && files_of "$1" | xargs cp --parents -t "$folder" && apply_in "$folder" "$1" && cd "$folder" || exit
  objects=()
  for file in $(files_of "$1"); do
    objects+=("$file.o")
    "${compiler[@]}" -Og -w -iquote "$project_root/${file%/*}" -MD -MF "$file.d" -o "$file.o" -c "$file" || exit
  done
  g++ -shared "${objects[@]}" -o mutant.so
)

# try_mutant PATCH: prints the result, and creates $folder/killed if the named check has killed the mutant.
try_mutant() {
  local folder
  folder=$work/runs/$(id_of "$1")
  mkdir -p "$folder"
  if ! build_mutant "$1" >"$folder/build.log" 2>&1; then
    note "FAILED  $(head -n 1 "$1")"$'\n'"        it does not compile: $(tail -n 30 "$folder/build.log")"
  elif kill_mutant "$(killer_of "$1")" "$(check_of "$1")"; then
    touch "$folder/killed"
    note "killed  $(head -n 1 "$1")"$'\n'"        $verdict"
  else
    note "FAILED  $(head -n 1 "$1")"$'\n'"        $verdict"
  fi
}

# choose ID...: sets `chosen` to the patches of these ids.
choose() {
  local id patch found twice every=() ids=("$@")
  mapfile -t every < <(find "$patches" -name 'm*.patch' | sort -V)
  [ "${#every[@]}" -gt 0 ] || die "there are no patches in $patches"
  twice=$(for patch in "${every[@]}"; do id_of "$patch"; done | sort | uniq -d)
  [ -z "$twice" ] || fail "several mutants share an id: ${twice//$'\n'/ }"
  if [ "${#ids[@]}" -eq 0 ] || [ "${ids[*]}" = all ]; then
    chosen=("${every[@]}")
  else
    for id in "${ids[@]}"; do
      found=''
      for patch in "${every[@]}"; do
        if [[ $patch == "$patches/$id"-* ]]; then found=$patch; fi
      done
      [ -n "$found" ] || die "there is no mutant '$id' in tests/mutants"
      [[ " ${chosen[*]} " == *" $found "* ]] || chosen+=("$found")
    done
  fi
}

ids=()
while [ $# -gt 0 ]; do
  case "$1" in
    --check) only_check=true ;;
    --killer)
      [ $# -ge 2 ] || die "--killer needs a value such as those in the patches"
      other_killer=$2
      shift
      ;;
    --minutes)
      [[ ${2:-} =~ ^[1-9][0-9]{0,3}$ ]] || die "--minutes needs a whole number from 1 to 9999"
      minutes=$2
      shift
      ;;
    -h | --help)
      print_usage
      exit 0
      ;;
    -*) die "unknown option '$1' (see --help)" ;;
    *) ids+=("$1") ;;
  esac
  shift
done

need_programs git awk timeout
choose "${ids[@]}"
for patch in "${chosen[@]}"; do check_patch "$patch"; done
if $only_check; then
  note "${#chosen[@]} patches apply"
  exit 0
fi

need_programs cmake ninja g++ jq
choose_seed
note "seed $SEED"
build_killers
rm -rf "$work/runs"
catch_exit
# shellcheck disable=SC2317  # an exit action is called by name
end_mutants() { jobs -pr | sed 's/^/-/' | xargs -r kill -- 2>/dev/null; }
on_exit end_mutants
for patch in "${chosen[@]}"; do
  [ "$(jobs -pr | wc -l)" -lt "$jobs" ] || wait -n
  set -m # a process group for each, so that it can be ended as a whole
  try_mutant "$patch" </dev/null &
  set +m
done
wait
killed=$(find "$work/runs" -name killed | wc -l)
note "${#chosen[@]} mutants, $killed killed"
[ "$killed" -eq "${#chosen[@]}" ]
