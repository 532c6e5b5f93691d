#!/usr/bin/env bash
# Tests the kvserver with real processes. Each stage starts its own cluster of three nodes.
#
# Usage: scripts/validate.sh [--binary FILE] [--list] [STAGE...]
#   STAGE...       the stages to run, for example: A1 H1; default: all
#   --binary FILE  the kvserver to run; default: the variable KVSERVER, or a release build
#   --list         list the stages
#
#   A1  the leader does not change without a reason
#   A2  all nodes name the same leader
#   B1  a follower rejects writes
#   B2  the error of a follower names the leader
#   C1  a write is acknowledged only when a majority has it
#   C2  all nodes get all writes
#   D1  a delete reaches all nodes
#   E1  uncommitted entries of an old leader are replaced
#   F1  the cluster accepts writes while one follower is down
#   F2  that follower catches up
#   G1  no write is acknowledged without a majority
#   H1  no acknowledged write is lost when the leader is killed
#   P1  a follower restarts with its data
#   P2  a killed leader rejoins the cluster
#   P3  an uncommitted write stays invisible after a crash
#   S1  a snapshot survives a restart, and brings a follower up to date
#
# The variables KV_STORAGE and KV_TRANSPORT choose the storage and the transport of the nodes.
#
# The exit status is 1 if a stage fails. Otherwise the last line is "PASS: Full validation runner completed."
set -u
# shellcheck source=scripts/lib/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"
# shellcheck source=scripts/lib/harness.sh
. "$project_root/scripts/lib/harness.sh"
# shellcheck source=scripts/lib/build.sh
. "$project_root/scripts/lib/build.sh"

all_stages=(A1 A2 B1 B2 C1 C2 D1 E1 F1 F2 G1 H1 P1 P2 P3 S1)
stages=()
while [ $# -gt 0 ]; do
  case "$1" in
    --binary)
      [ $# -gt 1 ] || die "--binary needs a file"
      KVSERVER=$2
      shift
      ;;
    --list)
      printf '%s\n' "${all_stages[@]}"
      exit 0
      ;;
    -h | --help)
      print_usage
      exit 0
      ;;
    *)
      [[ " ${all_stages[*]} " == *" $1 "* ]] || die "there is no stage '$1'. The stages are: ${all_stages[*]}"
      stages+=("$1")
      ;;
  esac
  shift
done
[ "${#stages[@]}" -gt 0 ] || stages=("${all_stages[@]}")

ensure_kvserver
exec_harness validate "${stages[@]}"
