# shellcheck shell=bash disable=SC2034,SC2153,SC2154  # variables are shared with the calling script
# Runs a killer for mutants.sh and interprets its output. The programs are in $work/bin, and the mutant is in $folder.
#
# A killer is `sim OPTION...`, `explore BOUND`, or a test program with the name of a test in quotes.

# killer_target KILLER: the target to build for it.
killer_target() {
  case "$1" in
    explore\ *) echo raft_explore ;;
    sim | sim\ *) echo raft_sim ;;
    *) echo "${1%% *}" ;;
  esac
}

# kill_mutant KILLER CHECK: succeeds if the check fails with the mutant, and the same run passes without it. Sets
# `verdict`. The simulator tries one seed after the other, because another check may see the bug first in some of them.
kill_mutant() {
  local killer=$1 first=$((SEED * 10000 + 1)) seed began=$SECONDS took found others=''
  for ((seed = first; ; seed++)); do
    run_killer "$folder/mutant.so" "$killer" "$seed" $((minutes * 60 + began - SECONDS))
    took=$((SECONDS - began))
    [ "$outcome" != failed ] || ! names_check "$evidence" "$2" || break
    [ "$outcome" = passed ] || others="; the last other result: $outcome ${evidence:0:150}"
    if [[ $killer != sim* ]] || ((took >= minutes * 60)); then
      verdict="'$killer' did not report ${2:-a violation} in $took s$others"
      return 1
    fi
  done
  found="${evidence:0:110} (after $took s"
  [[ $killer != sim* ]] || found+=" and $((seed - first + 1)) seeds"
  mv "$folder/killer.out" "$folder/violation.out"
  # The explorer visits the states in a fixed order, so it need not finish to get past the state of the violation.
  [[ $killer == explore* ]] || took=300
  run_killer '' "$killer" "$seed" $((2 * took + 1))
  verdict="$found)"
  [ "$outcome" = passed ] && return
  verdict="'$killer' does not pass without the mutant: $outcome $evidence. See $folder/killer.out"
  return 1
}

# run_killer LIBRARY KILLER SEED SECONDS: runs the killer once, with this library in front of libraft. Sets `outcome` to
# passed, failed, crashed, hung or broken (the killer could not run), and `evidence` to the failed test or violated rule.
run_killer() {
  local killer=$2 seconds=$(($4 + 10)) words status=0 name
  outcome=broken evidence=''
  case "$killer" in
    explore\ *) words=(raft_explore --bound "${killer#explore }" --minutes "$(awk "BEGIN { print $4 / 60 }")" --memory 3000) ;;
    sim | sim\ *)
      read -ra words <<<"${killer#sim}"
      words=(raft_sim --jobs 1 --no-shrink --seed "$3" "${words[@]}")
      seconds=60 # a mutant may keep one run from ending
      ;;
    *)
      name=${killer#*\"} name=${name%\"}
      words=("${killer%% *}" "${name//,/\\,}" -r xml --abort)
      ;;
  esac
  words[0]=$work/bin/${words[0]}
  (
    ulimit -v 4000000 -c 0
    export LIBRAFT_FULL_RUN=1 # for the whole search of power cuts
    cd "$folder" && timeout --foreground -k 5 "$seconds" env "LD_PRELOAD=${1:+./${1##*/}}" "${words[@]}"
    exit # so that this shell, and not its parent, reports a signal
  ) >"$folder/killer.out" 2>"$folder/killer.err" || status=$?
  if [ "$status" -eq 124 ] || [ "$status" -eq 137 ]; then
    outcome=hung
  elif [[ $killer == explore\ * || $killer == sim* ]]; then
    judge_run "$status" "$folder/killer.out"
  else
    judge_tests "$status" "$folder/killer.out"
  fi
}

# names_check EVIDENCE EXPECTED: succeeds if the evidence begins with one of the expected names, which bars separate, or
# if none is expected.
names_check() {
  local one
  while read -r one; do
    [[ -n $one && "$1 " != "$one"[\ :]* ]] || return 0
  done < <(tr '|' '\n' <<<"$2")
  return 1
}

# judge_tests STATUS FILE: interprets the XML of a Catch2 program. A violated invariant counts as a failed check. Another
# exception or a signal counts as a crash, which does not prove that a check found the bug.
judge_tests() {
  local kind test rule
  IFS=$'\t' read -r kind test rule _ < <(awk -f "$project_root/scripts/lib/mutant_report.awk" "$2")
  test=${test//&quot;/\"}
  case "$kind" in
    passed) [ "$1" -ne 0 ] || outcome=passed ;;
    failed) outcome=failed evidence=$test ;;
    rule) outcome=failed evidence="$test: $rule" ;;
    crashed) outcome=crashed evidence="$test: $rule" ;;
    none) evidence='there is no such test' ;;
  esac
}

# judge_run STATUS FILE: interprets the output of raft_explore or raft_sim.
judge_run() {
  case "$1" in
    0) outcome=passed ;;
    1)
      # raft_sim: "VIOLATION of iS6 (its name) by seed 7"; raft_explore: "violation: iS6 (its name): ...".
      evidence=$(sed -nE '/^(VIOLATION of|violation:) /{s///p; q}' "$2")
      [ -z "$evidence" ] || outcome=failed
      ;;
    *) [ "$1" -lt 128 ] || outcome=crashed ;;
  esac
}
