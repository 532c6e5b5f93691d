#!/usr/bin/env bash
# Kills the leader several times, or replaces it in another way, and measures how long it takes until another node accepts
# a write.
#
# Usage: scripts/kill-leader-test.sh [--rounds N] [--event NAME] [--priorities] [--binary FILE]
#   --rounds N     default 5
#   --event NAME   what happens to the leader: kill (default), pause (its process hangs), or transfer (it hands
#                  leadership over)
#   --priorities   give n3, n2 and n1 the priorities 3, 2 and 1, and count how often the highest survivor is elected
#   --binary FILE  the kvserver to run; default: the variable KVSERVER, or a release build
#
# The nodes inherit the environment. With KV_TRANSPORT=tcp, they notice at once that a process has ended.
#
# Fails if there is no new leader after a round, or if an acknowledged write is missing at the end.
set -u
# shellcheck source=scripts/lib/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"
# shellcheck source=scripts/lib/harness.sh
. "$project_root/scripts/lib/harness.sh"
# shellcheck source=scripts/lib/build.sh
. "$project_root/scripts/lib/build.sh"

rounds=5
event='kill'
has_priorities=false
while [ $# -gt 0 ]; do
  case "$1" in
    -h | --help)
      print_usage
      exit 0
      ;;
    --priorities)
      has_priorities=true
      shift
      continue
      ;;
    --rounds | --event | --binary) [ $# -gt 1 ] || die "$1 needs a value" ;;
    *) die "unknown option '$1' (see --help)" ;;
  esac
  case "$1" in
    --rounds) rounds=$2 ;;
    --event) event=$2 ;;
    --binary) KVSERVER=$2 ;;
  esac
  shift 2
done
[[ "$rounds" =~ ^[1-9][0-9]*$ ]] || die "--rounds needs a number above 0"
[[ "$event" =~ ^(kill|pause|transfer)$ ]] || die "--event is kill, pause or transfer"

ensure_kvserver
exec_harness kill_leader "$rounds" "$event" "$has_priorities"
