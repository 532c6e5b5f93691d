# shellcheck shell=bash disable=SC2154  # project_root comes from common.sh
# The record of scripts/test.sh. A result holds only for the sources and the mode in which its stage ran.
#
# build/results/COMMIT/MODE/STAGE has one line: outcome, seconds, CPU seconds and seed. STAGE.tests lists its tests.

results_root=$project_root/build/results

# current_commit: prints the commit, followed by a checksum of the changes if some are not committed. Without git, it
# prints a name that no other run has.
current_commit() {
  local commit
  commit=$(git rev-parse --short=12 HEAD 2>/dev/null) && [ "$(git rev-parse --show-cdup)" = '' ] || commit=''
  if [ -z "$commit" ]; then
    echo "unknown-$$"
  elif [ -z "$(git --no-optional-locks status --porcelain --untracked-files=all)" ]; then
    echo "$commit"
  else
    echo "$commit+$({ git diff --binary HEAD && git ls-files -zo --exclude-standard | xargs -0r sha256sum --; } |
      sha256sum | cut -c 1-8)"
  fi
}

# open_results MODE: sets `commit`, and `results` to the folder of this commit and mode. Keeps the last 20 commits.
open_results() {
  commit=$(current_commit)
  results=$results_root/$commit/$1
  mkdir -p "$results"
  touch "$results_root/$commit"
  find "$results_root" -mindepth 1 -maxdepth 1 -printf '%T@ %p\n' | sort -rn | sed '1,20d; s/^[^ ]* //' | xargs -rd '\n' rm -r
}

# read_result STAGE [FOLDER]: sets outcome, seconds and cpu_seconds. The outcome is empty without a result.
read_result() {
  local file=${2:-$results}/$1
  outcome='' seconds=0 cpu_seconds=0
  [ ! -e "$file" ] || read -r outcome seconds cpu_seconds _ <"$file"
}

outcome_of() { (read_result "$@" && echo "$outcome"); }

forget_result() { rm -f "$results/$1" "$results/$1.tests"; }

# record_result STAGE OUTCOME SECONDS CPU-SECONDS: the times add to those of earlier attempts.
record_result() {
  local outcome seconds cpu_seconds
  read_result "$1"
  echo "$2 $((seconds + $3)) $((cpu_seconds + $4)) $SEED" >"$results/.$1"
  mv "$results/.$1" "$results/$1"
}

# record_tests STAGE REPORT: keeps the outcomes of a JUnit report, which the next run of any mode overwrites.
record_tests() {
  rm -f "$results/$1.tests"
  [ ! -e "$2" ] || awk -f "$project_root/scripts/lib/test_outcomes.awk" "$2" >"$results/$1.tests"
}

# recorded_seed: prints the seed of the run that has left these results.
recorded_seed() { find "$results" -type f -name '[a-z]*' ! -name '*.tests' -exec cut -d ' ' -f 4 {} + | head -n 1; }

# tests_of STAGE: prints "outcome<TAB>test" for each test of the stage. A stage that failed without a failed test counts
# as one, so that the last line never looks better than the run was.
tests_of() {
  cat "$results/$1.tests" 2>/dev/null
  [ "$(outcome_of "$1")" = passed ] || grep -qs '^failed' "$results/$1.tests" || printf 'failed\tthe stage %s\n' "$1"
}

# count_tests: reads outcomes. A test that ran in several builds counts once, with its worst outcome.
count_tests() {
  awk -F '\t' '
    $1 == "failed" || ($1 == "skipped" && worst[$2] != "failed") || ($1 == "passed" && worst[$2] == "") { worst[$2] = $1 }
    END {
      for (test in worst) ++count[worst[test]]
      printf "%d passed, %d failed, %d skipped\n", count["passed"], count["failed"], count["skipped"]
    }'
}

# print_table STAGE...: fails unless all of them have passed.
print_table() {
  local name outcome seconds cpu_seconds cpu_sum=0 verdict=passed
  echo "stage                 seconds      CPU  outcome"
  for name in "$@"; do
    read_result "$name"
    [ "$outcome" = passed ] || verdict=FAILED
    cpu_sum=$((cpu_sum + cpu_seconds))
    [ ! -e "$results/$name.tests" ] || outcome+=" ($(tests_of "$name" | count_tests))"
    printf '%-20s %8d %8d  %s\n' "$name" "$seconds" "$cpu_seconds" "$outcome"
  done
  printf '%-20s %8s %8d  %s\n' total '' "$cpu_sum" "$verdict"
  [ "$verdict" = passed ]
}

# print_progress MODE STAGE...: says which stages have passed on this commit in this mode, and which of these have not.
print_progress() {
  local folder=$results_root/$commit/$1 name passed=() missing=()
  for name in "${all_stages[@]}"; do
    if [ "$(outcome_of "$name" "$folder")" = passed ]; then
      passed+=("$name")
    elif [[ " ${*:2} " == *" $name "* ]]; then
      missing+=("$name")
    fi
  done
  [ "${#passed[@]}" -gt 0 ] || return 0
  echo "passed on $commit in mode $1: ${passed[*]}"
  [ "${#missing[@]}" -eq 0 ] || echo "  still missing: ${missing[*]}"
}
