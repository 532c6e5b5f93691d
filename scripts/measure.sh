#!/usr/bin/env bash
# Benchmarks a cluster of three kvserver processes. Only compare numbers from the same machine.
#
# Usage: scripts/measure.sh put-cost [--runs N] | catch-up [--writes N] | read-cost
#   put-cost  shows whether writes get slower when the log gets longer. It makes 20000 writes without a snapshot, and
#             compares the time and the written bytes of writes 1001-2000 with those of writes 19001-20000
#   catch-up  measures how long a follower needs to catch up after it missed 10000 writes, while clients keep writing.
#             Fails if this takes longer than 10 s
#   read-cost compares the processor time that the leader needs for 20000 linearizable reads which it answers itself,
#             and for 20000 which a follower answers
#
# To run another kvserver than the release build, set the variable KVSERVER to its path.
set -u
# shellcheck source=scripts/lib/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"
# shellcheck source=scripts/lib/harness.sh
. "$project_root/scripts/lib/harness.sh"
# shellcheck source=scripts/lib/build.sh
. "$project_root/scripts/lib/build.sh"

what=${1:-}
runs=3
writes=10000
case "$what $#" in
  'put-cost 1' | 'catch-up 1' | 'read-cost 1') ;;
  'put-cost 3') [ "$2" = --runs ] && runs=$3 ;;
  'catch-up 3') [ "$2" = --writes ] && writes=$3 ;;
  '--help 1' | '-h 1')
    print_usage
    exit 0
    ;;
  *) die "the first argument is put-cost, catch-up or read-cost (see --help)" ;;
esac
[[ "$runs" =~ ^[1-9][0-9]?$ && "$writes" =~ ^[1-9][0-9]{2,5}$ ]] || die "--runs needs 1 to 99, --writes 100 to 999999"

ensure_kvserver
[ "$what" != read-cost ] || need_programs curl
exec_harness measure "$what" "$runs" "$writes"
