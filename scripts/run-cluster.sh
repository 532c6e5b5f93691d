#!/usr/bin/env bash
# Builds the kvserver and runs a cluster on this machine.
#
# Usage: scripts/run-cluster.sh [--nodes N] [--fresh] [--detach | --stop] [--bind ADDRESS] [--dir FOLDER]
#   (no option)     run three nodes until Ctrl-C: n1 to n3, client ports 8081-8083, Raft ports 9081-9083
#   --nodes N       the number of nodes, 1 to 9
#   --fresh         delete the data of earlier runs first
#   --detach        return as soon as there is a leader, and leave the nodes running
#   --stop          stop the nodes that --detach left running
#   --bind ADDRESS  default 127.0.0.1; use another loopback address to run a second cluster
#   --dir FOLDER    the folder for data, logs and process ids; default .cluster in the project's folder
#
# To run another kvserver than the release build, set the variable KVSERVER to its path. The nodes inherit the environment,
# including the variables of the kvserver.
set -u
# shellcheck source=scripts/lib/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"
# shellcheck source=scripts/lib/http.sh
. "$project_root/scripts/lib/http.sh"
# shellcheck source=scripts/lib/nodes.sh
. "$project_root/scripts/lib/nodes.sh"
# shellcheck source=scripts/lib/build.sh
. "$project_root/scripts/lib/build.sh"
# shellcheck source=scripts/lib/local-cluster.sh
. "$project_root/scripts/lib/local-cluster.sh"

nodes=3
address=127.0.0.1
folder=$project_root/.cluster
fresh=false
action=stay
given=() # the options with which another script finds this cluster
while [ $# -gt 0 ]; do
  case "$1" in
    --nodes | --bind | --dir) [ $# -gt 1 ] || die "$1 needs a value" ;;
  esac
  case "$1" in
    --nodes)
      [[ "$2" =~ ^[1-9]$ ]] || die "--nodes needs a number from 1 to 9"
      nodes=$2
      shift
      ;;
    --bind)
      address=$2
      given+=(--bind "$2")
      shift
      ;;
    --dir)
      [ -n "$2" ] || die "--dir needs a folder"
      folder=$2
      [[ "$folder" = /* ]] || folder=$PWD/$folder
      given+=(--dir "$folder")
      shift
      ;;
    --fresh) fresh=true ;;
    --detach) action=detach ;;
    --stop) action=stop ;;
    -h | --help)
      print_usage
      exit 0
      ;;
    *) die "unknown option '$1' (see --help)" ;;
  esac
  shift
done

again=
[ "${#given[@]}" -eq 0 ] || again=$(printf ' %q' "${given[@]}")

local_cluster "$nodes" "$address" "$folder"

if [ "$action" = stop ]; then
  if no_node_runs; then
    note "no node is running in $folder"
  else
    stop_local_cluster
    note "stopped"
  fi
  exit 0
fi

mkdir -p "$folder" || die "cannot use the folder '$folder'"
ensure_kvserver
need_programs curl jq awk ps
no_node_runs ||
  die "this cluster already runs. Stop it with: scripts/run-cluster.sh --stop$again"
refuse_taken_ports
if [ "$fresh" = true ]; then
  # With a wrong --dir, a folder of that name may have the data of others.
  rm -rf "${folder:?}"/data/n[1-9] "$folder/size" "$folder"/n?.log
fi
way_out="Use another --dir, or delete the data with --fresh."
size=$(cat "$folder/size" 2>/dev/null || echo "$nodes")
[ "$size" = "$nodes" ] || die "the data in $folder belongs to a cluster of $size nodes. $way_out"
mkdir -p "$folder/data"
echo "$nodes" >"$folder/size"

# Unless the nodes are detached, they end with this script.
catch_exit
leave() {
  [ "$action" = detached ] || stop_local_cluster
  [ "$1" -ne 1 ] || hint_at_other_data
}
hint_at_other_data() {
  local i
  for ((i = 1; i <= nodes; i++)); do
    ! tail -n 1 "$(node_log "$i")" 2>/dev/null | grep -q ' \(belongs to the node\|was written with\) ' || {
      note "The data in $folder belongs to a cluster with other settings. $way_out" >&2
      return
    }
  done
}
on_exit leave
if [ "$action" = detach ]; then
  launcher=(env)
  ! command -v setsid >/dev/null || launcher=(setsid env)
fi

for ((i = 1; i <= nodes; i++)); do
  node_start "$i"
  note_pid "$i"
done
for ((i = 1; i <= nodes; i++)); do
  node_wait_up "$i"
done
wait_leader
print_health
other=$((LEADER % nodes + 1))
cat <<END

Try:
  curl -X PUT $(node_url "$LEADER")/set -d '{"key":"name","value":"luffy"}'
  curl "$(node_url "$other")/get?key=name&consistency=linearizable"
  curl $(node_raft_url "$other")/raft/status

Watch the cluster in your browser: $(node_raft_url "$LEADER")/ui
Logs and data are in $folder
END

if [ "$action" = detach ]; then
  action=detached
  note "The nodes keep running. Stop them with: scripts/run-cluster.sh --stop$again"
  exit 0
fi

note "Ctrl-C stops the nodes."
reported=()
while true; do
  for ((i = 1; i <= nodes; i++)); do
    if ! node_is_running "$i" && [ -z "${reported[i]:-}" ]; then
      reported[i]=1
      note "n$i has ended. Restart it in another terminal with: scripts/run-node.sh $i --nodes $nodes$again"
    fi
  done
  sleep 0.5
done
