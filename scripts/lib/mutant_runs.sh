# shellcheck shell=bash disable=SC2034,SC2154  # variables are shared with the calling script
# Runs a killer for mutants.sh and interprets its output.
#
# A killer is a test program, optionally with the name of a test, or `explore BOUND` or `sim SEEDS OPTION...`.
# run_killer sets:
#   outcome   passed, killed, crashed, hung or broken (the killer could not run)
#   evidence  the failed test and, if there is one, the violated rule
#   named     the violated rule, or the test if there is none
#   seed      the seed of a simulation or the number of explored states; may be empty

seconds_max=60

# killer_target KILLER: the target to build for it.
killer_target() {
  case "$1" in
    explore\ *) echo raft_explore ;;
    sim\ *) echo raft_sim ;;
    *) echo "${1%% *}" ;;
  esac
}

# run_killer KILLER: see above. The output stays in $work/killer.out.
run_killer() {
  local killer=$1 words status=0 name
  outcome=broken evidence='' named='' seed=''
  case "$killer" in
    explore\ *) words=(raft_explore --bound "${killer#explore }" --minutes 0.5 --memory 3000) ;;
    sim\ *)
      read -ra words <<<"${killer#sim }"
      words=(raft_sim --jobs 1 --no-shrink --seeds "${words[@]}")
      ;;
    *\ \"*\")
      name=${killer#*\"} name=${name%\"}
      words=("${killer%% *}" "${name//,/\\,}" -r xml --abort)
      ;;
    *) words=("$killer" -r xml --abort) ;;
  esac
  words[0]=$tree/build/release/bin/${words[0]}
  (ulimit -v 4000000; cd "$work" && LIBRAFT_SOURCE=$tree exec timeout -k 5 "$seconds_max" "${words[@]}") >"$work/killer.out" 2>"$work/killer.err" || status=$?
  case "$killer" in
    explore\ * | sim\ *) judge_run "$status" ;;
    *) judge_tests "$status" ;;
  esac
}

# names_check EVIDENCE EXPECTED: succeeds if the evidence contains one of the expected texts, which are separated by "|".
names_check() {
  local one
  while read -r one; do
    [[ $1 != *"$one"* ]] || return 0
  done < <(tr '|' '\n' <<<"$2")
  return 1
}

# judge_tests STATUS: interprets the XML of a Catch2 program. A violated invariant counts as a failed check. Another
# exception or a signal counts as a crash, which does not prove that a check found the bug.
judge_tests() {
  local report test kind rule
  if [ "$1" -eq 124 ] || [ "$1" -eq 137 ]; then
    outcome=hung
    return
  fi
  report=$(awk -f "$project_root/scripts/lib/mutant_report.awk" "$work/killer.out")
  IFS=$'\t' read -r kind test rule seed <<<"$report"
  test=${test//&quot;/\"}
  case "$kind" in
    passed) [ "$1" -ne 0 ] || outcome=passed ;;
    failed)
      outcome=killed
      evidence="$test" named="$test"
      ;;
    rule)
      outcome=killed
      evidence="$test: $rule" named=$rule
      ;;
    crashed) outcome=crashed evidence="$test: $rule" ;;
    none) evidence='there is no such test' ;;
  esac
  [ "$seed" != - ] || seed=''
}

# judge_run STATUS: interprets the output of raft_explore or raft_sim.
judge_run() {
  case "$1" in
    0 | 3) # 3: no violation, but some code never ran
      outcome=passed
      ! grep -q '"complete":false' "$work/killer.out" || evidence='the search ran out of time or memory'
      ;;
    1)
      # raft_sim: "VIOLATION of iS6 by seed 7" and a sentence below it; raft_explore: "violation: iS6: ...".
      named=$(sed -n '/^VIOLATION of /{s/^VIOLATION of //; s/ by seed .*//; N; s/\n */: /; p; q}' "$work/killer.out")
      seed=$(sed -n '/^VIOLATION of /{s/.* by seed \([0-9]*\).*/\1/p; q}' "$work/killer.out")
      if [ -z "$named" ]; then
        named=$(sed -n '/^violation: /{s///p; q}' "$work/killer.out")
        seed=$(sed -n 's/^{.*"states":\([0-9]*\).*/\1 states/p' "$work/killer.out")
      fi
      evidence=$named
      [ "${#named}" -le 150 ] || named="${named:0:150}..."
      [ -z "$evidence" ] || outcome=killed
      ;;
    124 | 137) outcome=hung ;;
    *) [ "$1" -lt 128 ] || outcome=crashed ;;
  esac
}
