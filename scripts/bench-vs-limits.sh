#!/usr/bin/env bash
# Compares libraft with the limits of this machine: a replicator without Raft, the sync of the disk, and a round trip.
#
# Usage: scripts/bench-vs-limits.sh [--rounds N] [--seconds N]
#   --rounds N   how often libraft and the limits are measured, in turn; default 7
#   --seconds N  how long libraft is measured in each round; default 5
#
# Runs raft_bench with 1, 64, 256 and 1024 commands in flight, and prints the medians of the rounds. The logs are in the
# folder TMPDIR. RAFT_BENCH names another program than that of the release build. Run nothing else at the same time.
#
# The last column shows whether the replicator is fast enough for a fair comparison: it divides the commands of the
# replicator by the syncs that three writers make in the same time.
set -uo pipefail
# shellcheck source=scripts/lib/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"
# shellcheck source=scripts/lib/build.sh
. "$project_root/scripts/lib/build.sh"

rounds=7
seconds=5
while [ $# -gt 0 ]; do
  case "$1" in
    -h | --help)
      print_usage
      exit 0
      ;;
    --rounds | --seconds)
      [ $# -gt 1 ] || die "$1 needs a value"
      printf -v "${1#--}" %s "$2"
      shift 2
      ;;
    *) die "unknown option '$1' (see --help)" ;;
  esac
done
[[ "$rounds" =~ ^[1-9][0-9]?$ && "$seconds" =~ ^[1-9][0-9]?$ ]] || die "--rounds and --seconds need numbers from 1 to 99"

ensure_raft_bench
need_programs jq

results=
for ((round = 1; round <= rounds; round++)); do
  note "round $round of $rounds"
  for window in 1 64 256 1024; do
    results+=$("$RAFT_BENCH" --limits --window "$window" --seconds "$seconds" |
      tail -n 1 | jq -c ".window = $window") || fail "raft_bench failed with $window commands in flight"
  done
done

# report FILTER: prints the lines that this filter of jq makes from the results.
report() { jq -rs "def median(f): map(f) | sort | .[length / 2 | floor]; $1" <<<"$results"; }

note
printf '%9s %11s %13s %6s %18s\n' 'in flight' 'libraft/s' 'replicator/s' ratio 'commands per sync'
report 'group_by(.window)[] | [.[0].window, median(.ops_per_s), median(.replicator_per_s),
  median(.ops_per_s / .replicator_per_s), median(.replicator_per_s / .fdatasync_per_s)] | @tsv' |
  xargs -r env LC_ALL=C printf '%9d %11.0f %13.0f %6.2f %18.1f\n' || fail "cannot read the results"
note
report 'map(select(.window == 1)) | [median(.p50_us), median(.fdatasync_us), median(.round_trip_us),
  median(.p50_us / (1.25 * .fdatasync_us + .round_trip_us))] | @tsv' |
  xargs -r env LC_ALL=C printf 'One command takes %.0f us, a sync (F) %.0f us, and a round trip (R) %.0f us.
The command takes %.2f times as long as the goal, 1.25 F + R.\n'
