#!/usr/bin/env bash
# Shows that the tests find deliberate bugs ("mutants"). Each one is applied to a copy of the sources.
#
# Usage: scripts/mutants.sh [ID... | all]
#   ID               the mutants to run, for example mP9; default: all
#   --killer NAME    run this test program instead of the one that the patch names
#   --killer-only    do not look for another killer if the named one misses the bug
#   --check          only check that each patch is complete and still applies
#
# A patch in tests/mutants names its killer, a test program, and the check that finds the bug. The killer must pass without
# the bug. With the bug it must fail within 60 s, because of this check. If it does not, the script reports whether another
# test program finds the bug. The exit status is 1 if a killer missed its bug. The copy is kept in build/mutants.
#
# shellcheck disable=SC2317  # exit actions are called by name
# shellcheck source=scripts/lib/common.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"
# shellcheck source=scripts/lib/mutant_runs.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib/mutant_runs.sh"
# shellcheck source=scripts/lib/build.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib/build.sh"
set -uo pipefail

patches=$project_root/tests/mutants
work=$project_root/build/mutants
jobs=${LIBRAFT_JOBS:-$(getconf _NPROCESSORS_ONLN 2>/dev/null || echo 2)}
tree=$work/tree
ladder=(paper unit_core unit_codec unit_node unit_http unit_readable unit_kvserver conformance simulation scenario 'explore elected-quick' 'sim 200')
only_check=false killer_only=false other_killer=''
chosen=()

# header_of PATCH FIELD: prints a field of the text before the diff.
header_of() { sed -n "/^diff --git/q; s/^$2: //p" "$1" | head -n 1; }
id_of() {
  local name
  name=$(basename "$1" .patch)
  echo "${name%%-*}"
}

# killer_of PATCH, check_of PATCH: the test program to run and the check that must fail in it.
killer_of() { [ -z "$other_killer" ] && header_of "$1" Killer || echo "$other_killer"; }
check_of() { [ -n "$other_killer" ] || header_of "$1" Check; }

all_patches() { find "$patches" -name 'm*.patch' | sort -V; }

# in_tree GIT-ARGUMENT...: runs git on the copy, not on the repository that contains it.
in_tree() { (cd "$tree" && GIT_CEILING_DIRECTORIES=$work git "$@"); }

# copy_sources: updates the copy. Unchanged files keep their time, so that they are not compiled again.
copy_sources() {
  local file
  mkdir -p "$tree"
  (cd "$project_root" && git ls-files -co --exclude-standard) | sort >"$work/files.now"
  while read -r file; do
    if [ ! -f "$project_root/$file" ] || cmp -s "$project_root/$file" "$tree/$file"; then continue; fi
    mkdir -p "$tree/$(dirname "$file")" && cp "$project_root/$file" "$tree/$file"
  done <"$work/files.now"
  [ ! -f "$work/files" ] || comm -23 "$work/files" "$work/files.now" | (cd "$tree" && xargs -r -d '\n' rm -f)
  mv "$work/files.now" "$work/files"
}

# The files that the chosen mutants change are not joined with others, so that a mutant costs the compilation of one file.
configure() {
  local files options=(-DCMAKE_CATCH_DISCOVER_TESTS_DISCOVERY_MODE=PRE_TEST "-DCMAKE_PROJECT_libraft_INCLUDE=$work/alone.cmake")
  files=$(sed -n 's|^+++ b/\(.*\.cpp\)$|\1|p' "${chosen[@]}" | sort -u)
  echo "cmake_language(DEFER CALL set_source_files_properties ${files:-none.cpp}
    DIRECTORY libraft PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)" >"$work/alone.cmake"
  project_root=$tree configure_preset release -DLIBRAFT_WERROR=ON "${options[@]}" >"$work/build.log" 2>&1 ||
    { tail -n 30 "$work/build.log" >&2 && die "cmake failed. Its output is in $work/build.log"; }
}

# build TARGET...: returns 1 if something does not compile.
build() { ninja -C "$tree/build/release" -j "$jobs" "$@" >"$work/build.log" 2>&1; }
has_target() { ninja -C "$tree/build/release" -t query "$1" >/dev/null 2>&1; }

# check_patch PATCH: fails unless the patch has a complete header and applies.
check_patch() {
  local name field
  name=$(basename "$1")
  [[ $(head -n 1 "$1") == "$(id_of "$1"): "* ]] || fail "$name: the first line must be '$(id_of "$1"): ' and a description"
  for field in Killer Check; do
    [ -n "$(header_of "$1" $field)" ] || fail "$name: the line '$field:' is missing"
  done
  in_tree apply --check "$1" || fail "$name no longer applies. Update it to the current sources"
}

# prove_baseline: fails unless all killers pass without a bug.
prove_baseline() {
  local patch killer killers=() targets=()
  for patch in "${chosen[@]}"; do
    killer=$(killer_of "$patch")
    killers+=("$killer")
    targets+=("$(killer_target "$killer")")
  done
  mapfile -t killers < <(printf '%s\n' "${killers[@]}" | sort -u)
  mapfile -t targets < <(printf '%s\n' "${targets[@]}" | sort -u)
  note "building ${targets[*]}"
  build "${targets[@]}" || { tail -n 30 "$work/build.log" >&2 && die "the sources do not build without a mutant"; }
  for killer in "${killers[@]}"; do
    seconds_max=600 run_killer "$killer" # no failure ends this run early
    [ "$outcome" = passed ] || fail "'$killer' does not pass without a mutant: $outcome $evidence"
  done
  note "${#killers[@]} killers pass without a mutant"
}

# climb_ladder: looks for another program that finds the bug. Sets `rung` to it, and the variables of run_killer.
climb_ladder() {
  for rung in "${ladder[@]}"; do
    has_target "$(killer_target "$rung")" || continue
    build "$(killer_target "$rung")" || continue
    run_killer "$rung"
    [ "$outcome" != killed ] || return 0
  done
  return 1
}

# try_mutant PATCH: sets `line` to the result. Returns 1 unless the named check killed the mutant.
try_mutant() {
  local patch=$1 killer rung expected began took=0 verdict=''
  killer=$(killer_of "$patch")
  expected=$(check_of "$patch")
  in_tree apply "$patch" || fail "$(basename "$patch") no longer applies"
  applied=$patch
  if ! build "$(killer_target "$killer")"; then
    tail -n 30 "$work/build.log" >&2
    verdict='does not compile'
  else
    began=$(date +%s%N)
    run_killer "$killer"
    took=$((($(date +%s%N) - began) / 10000000))
    if [ "$outcome" != killed ]; then
      verdict="$outcome by its killer${evidence:+ ($evidence)}"
      if $killer_only; then
        verdict+=', did not try others'
      elif climb_ladder; then
        verdict+=", killed by $rung ($evidence)"
      else
        verdict+=', SURVIVED'
      fi
    elif ! names_check "$evidence" "$expected"; then
      verdict="killed by another check: $evidence"
    fi
  fi
  take_back
  line="$(id_of "$patch")|$(head -n 1 "$patch" | cut -d' ' -f2-)|${killer%% *}: ${verdict:-$named}|${seed:--}|"
  line+=$(printf '%d.%02d' "$((took / 100))" "$((took % 100))")
  [ -z "$verdict" ]
}

applied=''
take_back() {
  [ -z "$applied" ] || in_tree apply -R "$applied"
  applied=''
}

# choose ID...: sets `chosen` to the patches of these ids.
choose() {
  local id patch found twice every=() ids=("$@")
  mapfile -t every < <(all_patches)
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
      chosen+=("$found")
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
    --killer-only) killer_only=true ;;
    -h | --help)
      print_usage
      exit 0
      ;;
    -*) die "unknown option '$1' (see --help)" ;;
    *) ids+=("$1") ;;
  esac
  shift
done

need_programs git cmake ninja awk timeout
catch_exit
choose "${ids[@]}"
if $only_check; then
  work=$(mktemp -d "${TMPDIR:-/tmp}/libraft-mutants.XXXXXX")
  tree=$project_root
  remove_work() { rm -rf "$work"; }
  on_exit remove_work
  for patch in "${chosen[@]}"; do check_patch "$patch"; done
  note "${#chosen[@]} patches apply"
  exit 0
fi

mkdir -p "$work"
on_exit take_back
copy_sources
for patch in "${chosen[@]}"; do check_patch "$patch"; done
configure
prove_baseline
killed=0
for patch in "${chosen[@]}"; do
  if try_mutant "$patch"; then
    killed=$((killed + 1))
    note "killed  $line"
  else
    note "FAILED  $line"
  fi
done
note "${#chosen[@]} mutants, $killed killed"
[ "$killed" -eq "${#chosen[@]}" ] || exit 1
