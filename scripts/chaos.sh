#!/usr/bin/env bash
# Kills, pauses and restarts nodes at random under load, and checks that no acknowledged write is lost and that all reads
# and writes are linearizable.
#
# Usage: scripts/chaos.sh [--rounds N] [--writers N] [--seed S] [--binary FILE] [--keep FOLDER]
#   --rounds N     default 30
#   --writers N    the number of clients; default 4
#   --seed S       repeat the faults of an earlier run, which printed this number; default: the variable SEED, or a new one
#   --binary FILE  the kvserver to run; default: the variable KVSERVER, or a release build
#   --keep FOLDER  save the history and the final data of the nodes there
#
# The variables KV_STORAGE and KV_TRANSPORT choose the storage and the transport of the nodes.
#
# Each round kills one node with SIGKILL, and every third round kills two. Some are killed again while they restart, and
# sometimes another node is paused. A round ends after 50 acknowledged writes or 10 s. The run fails if more than one round
# in ten has fewer than 50. At the end the data of the nodes are compared with the acknowledged writes, and
# raft_linearizability checks the history. Since SIGKILL loses no data in the cache of the system, this test does not show
# whether data is durable.
set -u
# shellcheck source=scripts/lib/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"
# shellcheck source=scripts/lib/harness.sh
. "$project_root/scripts/lib/harness.sh"
# shellcheck source=scripts/lib/build.sh
. "$project_root/scripts/lib/build.sh"

rounds=30
writers=4
seed=${SEED:-$((SRANDOM % 100000))}
keep=
while [ $# -gt 0 ]; do
  case "$1" in
    -h | --help)
      print_usage
      exit 0
      ;;
    --rounds | --writers | --seed | --binary | --keep) [ $# -gt 1 ] || die "$1 needs a value" ;;
    *) die "unknown option '$1' (see --help)" ;;
  esac
  case "$1" in
    --rounds) rounds=$2 ;;
    --writers) writers=$2 ;;
    --seed) seed=$2 ;;
    --binary) KVSERVER=$2 ;;
    --keep) keep=$2 ;;
  esac
  shift 2
done
for number in "$rounds" "$writers" "$seed"; do
  [[ "$number" =~ ^(0|[1-9][0-9]{0,8})$ ]] || die "'$number' is not a valid number"
done
[ "$rounds" -ge 1 ] || die "--rounds takes at least 1"
[ "$writers" -ge 1 ] || die "--writers takes at least 1"

ensure_kvserver
ensure_linearizability
exec_harness chaos "$rounds" "$writers" "$seed" "$LINEARIZABILITY" "$keep"
