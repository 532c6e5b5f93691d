#!/usr/bin/env bash
# Measures the latency of commands at several offered loads.
#
# Usage: scripts/bench-latency.sh [--rounds N] [--seconds N] [--rates LIST] [--json FILE] [-- OPTION...]
#   --rounds N    how often each rate is measured, in turn; default 5
#   --seconds N   the length of one measurement; default 2
#   --rates LIST  commands a second; default "1000 10000 50000 100000 200000 300000"
#   --json FILE   also write the results of all measurements to this file, for scripts/plot-performance.py
#   OPTION        further options of raft_bench, such as --tls
#
# Prints the medians of the rounds. A command counts from the time when it was due. If the leader refuses commands or
# lets them time out, the round counts as overloaded, which ranks above any latency.
#
# The logs are in the folder TMPDIR. RAFT_BENCH names another program than that of the release build. Run nothing else
# at the same time.
set -uo pipefail
# shellcheck source=scripts/lib/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"
# shellcheck source=scripts/lib/build.sh
. "$project_root/scripts/lib/build.sh"

rounds=5
seconds=2
rates="1000 10000 50000 100000 200000 300000"
json=
while [ $# -gt 0 ]; do
  case "$1" in
    -h | --help)
      print_usage
      exit 0
      ;;
    --rounds | --seconds | --rates | --json)
      [ $# -gt 1 ] || die "$1 needs a value"
      printf -v "${1#--}" %s "$2"
      shift 2
      ;;
    --)
      shift
      break
      ;;
    *) die "unknown option '$1' (see --help)" ;;
  esac
done
[[ "$rounds" =~ ^[1-9][0-9]?$ && "$seconds" =~ ^[1-9][0-9]?$ ]] || die "--rounds and --seconds need numbers from 1 to 99"
[[ "$rates" =~ ^[1-9][0-9]{0,7}(\ [1-9][0-9]{0,7})*$ ]] || die "--rates needs numbers such as \"1000 10000\""
[ -z "$json" ] || : >"$json" || die "cannot write $json"

ensure_raft_bench
need_programs jq

results=
for ((round = 1; round <= rounds; round++)); do
  note "round $round of $rounds"
  for rate in $rates; do
    if output=$("$RAFT_BENCH" --rate "$rate" --seconds "$seconds" "$@" 2>&1); then
      line=${output##*$'\n'}
    elif [[ $output == *"the cluster cannot keep up"* ]]; then
      line='{"is_overloaded":true}'
    else
      fail "raft_bench --rate $rate: $output"
    fi
    line=$(jq -c "{rate: $rate, round: $round} + ." <<<"$line") || fail "raft_bench printed no JSON: $output"
    results+=$line
    [ -z "$json" ] || printf '%s\n' "$line" >>"$json"
  done
done

note
printf '%9s %9s %9s %11s %17s\n' offered/s 'p50 in ms' 'p99 in ms' 'p99.9 in ms' 'overloaded rounds'
jq -rs '
  def median_ms(f): map(f // infinite) | sort | .[length / 2 | floor] | if isinfinite then "inf" else . / 1000 end;
  group_by(.rate)[]
  | [.[0].rate, median_ms(.p50_us), median_ms(.p99_us), median_ms(.p999_us), (map(select(.is_overloaded)) | length)]
  | @tsv' <<<"$results" | xargs -r env LC_ALL=C printf '%9d %9.2f %9.2f %11.2f %17d\n' || fail "cannot read the results"
