# shellcheck shell=bash disable=SC2034,SC2154,SC2120,SC2119  # variables are shared with the calling script
# Clusters of kvserver processes for demonstrations and benchmarks. Tests use tests/cluster/harness.
# Source common.sh and http.sh first.
#
# Each cluster has its own folder and its own address 127.x.y.z, so that several can run at the same time. The nodes are
# numbered from 1 and named n1, n2, ...

cluster_size=0
cluster_founders=      # how many nodes begin the cluster, if not all; the others can join it
cluster_address=
cluster_advertised=    # the host in client URLs; default: cluster_address
cluster_dir=
cluster_kv_base=8080
cluster_raft_base=9080
cluster_environment=() # NAME=value for every node
node_pids=()           # by node number; 0: not running
node_paused=()         # by node number; 1: stopped by SIGSTOP

node_name() { echo "n$1"; }
node_dir() { echo "$cluster_dir/data/n$1"; }
node_log() { echo "$cluster_dir/n$1.log"; }
node_url() { echo "http://${cluster_advertised:-$cluster_address}:$((cluster_kv_base + $1))"; }
node_raft_url() { echo "http://$cluster_address:$((cluster_raft_base + $1))"; }

# choose_address: sets cluster_address to an address whose ports are free. It ignores the seed of RANDOM, which tests
# that run at the same time share.
choose_address() {
  local attempt i
  for ((attempt = 0; attempt < 50; attempt++)); do
    if [ "$(uname)" = Linux ]; then
      cluster_address=127.$((1 + SRANDOM % 254)).$((SRANDOM % 256)).$((1 + SRANDOM % 254))
    else # other systems have one loopback address, so vary the ports
      cluster_address=127.0.0.1
      cluster_kv_base=$((20000 + SRANDOM % 200 * 100))
      cluster_raft_base=$((cluster_kv_base + 1000))
    fi
    for ((i = 1; i <= cluster_size; i++)); do
      ! port_is_taken "$cluster_address" $((cluster_kv_base + i)) || continue 2
      ! port_is_taken "$cluster_address" $((cluster_raft_base + i)) || continue 2
    done
    return 0
  done
  die "found no loopback address with free ports"
}

# new_cluster SIZE: prepares a cluster in $scratch without starting it.
new_cluster() {
  local i
  cluster_size=$1
  cluster_dir=$(mktemp -d "$scratch/cluster.XXXX")
  mkdir -p "$cluster_dir/data"
  choose_address
  for ((i = 0; i <= cluster_size; i++)); do
    node_pids[i]=0
    node_paused[i]=0
  done
  on_exit kill_cluster
}

# node_environment I: prints the variables of node I as NAME=value lines.
node_environment() {
  local i=$1 peer urls='' ids=''
  for ((peer = 1; peer <= ${cluster_founders:-$cluster_size}; peer++)); do
    [ "$peer" -ne "$i" ] || continue
    urls+=${urls:+,}$(node_raft_url "$peer")
    ids+=${ids:+,}$(node_name "$peer")
  done
  printf '%s\n' "NODE_ID=$(node_name "$i")" "KVSTORE_PORT=$((cluster_kv_base + i))" \
    "RAFT_PORT=$((cluster_raft_base + i))" "PEERS=$urls" "PEER_IDS=$ids" "KV_BIND=$cluster_address" \
    "KV_ADVERTISE=$(node_url "$i")" "RAFT_DATA_DIR=$cluster_dir/data"
}

# If the system supports it, a node is killed when the shell that started it ends for any reason.
launcher=(env)
! setpriv --pdeathsig KILL true 2>/dev/null || launcher=(setpriv --pdeathsig KILL env)

# node_start I [NAME=value...]: starts the process without waiting for it.
node_start() {
  local i=$1 variables
  shift
  mapfile -t variables < <(node_environment "$i")
  "${launcher[@]}" -u RAFT_NODES -u PORT "${variables[@]}" "${cluster_environment[@]}" "$@" \
    "$KVSERVER" </dev/null >>"$(node_log "$i")" 2>&1 &
  node_pids[i]=$!
  node_paused[i]=0
}

# node_join I MEMBER: starts a new node that joins the cluster of MEMBER.
node_join() { node_start "$1" PEERS= PEER_IDS= "KV_JOIN=$(node_raft_url "$2")"; }

node_is_running() { [ "${node_pids[$1]}" -ne 0 ] && kill -0 "${node_pids[$1]}" 2>/dev/null; }

# node_is_awake I: succeeds if the node runs and is not paused.
node_is_awake() { [ "${node_paused[$1]}" -eq 0 ] && node_is_running "$1"; }

# node_kill I: sends SIGKILL, which also ends a paused node.
node_kill() {
  [ "${node_pids[$1]}" -ne 0 ] || return 0
  kill -KILL "${node_pids[$1]}" 2>/dev/null
  wait "${node_pids[$1]}" 2>/dev/null
  node_pids[$1]=0
  node_paused[$1]=0
}

node_pause() {
  kill -STOP "${node_pids[$1]}"
  node_paused[$1]=1
}

node_resume() {
  [ "${node_paused[$1]}" -eq 1 ] || return 0
  kill -CONT "${node_pids[$1]}"
  node_paused[$1]=0
}

kill_cluster() {
  local i
  if [ "${1:-0}" -ne 0 ] && [ "${1:-0}" -lt 128 ]; then
    describe_cluster >&2
  fi
  for ((i = 1; i <= cluster_size; i++)); do
    node_kill "$i"
  done
}

# describe_cluster: prints the state and the last log lines of each node.
describe_cluster() {
  local i
  for ((i = 1; i <= cluster_size; i++)); do
    printf -- '--- n%d (%s): ' "$i" "$(node_url "$i")"
    if node_is_awake "$i"; then
      curl -s --noproxy '*' -m 1 "$(node_raft_url "$i")/raft/status" || printf 'runs but does not respond'
    elif [ "${node_paused[i]}" -eq 1 ]; then
      printf 'paused'
    else
      printf 'not running'
    fi
    printf '\n'
    tail -n "${LOG_LINES:-12}" "$(node_log "$i")" 2>/dev/null
  done
}

# node_status I [JQ-FILTER]: prints /raft/status, filtered by jq. Fails if the node does not respond.
node_status() {
  local body
  body=$(curl -sf --noproxy '*' -m 2 "$(node_raft_url "$1")/raft/status") || return 1
  jq -r "${2:-.}" <<<"$body"
}

node_answers() { curl -sf --noproxy '*' -o /dev/null -m 1 "$(node_raft_url "$1")/raft/status"; }
node_answers_or_died() { node_answers "$1" || ! node_is_running "$1"; }

# node_wait_up I: waits until the node responds. Fails at once if its process ends.
node_wait_up() {
  wait_until 30 node_answers_or_died "$1"
  node_is_running "$1" || fail "$(node_name "$1") ended at its start: $(tail -n 1 "$(node_log "$1")")"
  node_answers "$1" || fail "$(node_name "$1") does not respond. Its log is $(node_log "$1")"
}

# find_leader: sets LEADER to the number of the awake leader with the highest term. Returns 1 if there is none.
find_leader() {
  local i seen best=0
  LEADER=0
  for ((i = 1; i <= cluster_size; i++)); do
    node_is_awake "$i" || continue
    seen=$(node_status "$i" 'select(.state == "leader") | .term')
    if [ -n "$seen" ] && [ "$seen" -gt "$best" ]; then
      best=$seen
      LEADER=$i
    fi
  done
  [ "$LEADER" -ne 0 ]
}

# has_agreed_leader: succeeds if all awake nodes agree on the leader and the term. Sets LEADER and LEADER_TERM.
has_agreed_leader() {
  local i seen state term name first='' leaders=0
  LEADER=0
  for ((i = 1; i <= cluster_size; i++)); do
    node_is_awake "$i" || continue
    seen=$(node_status "$i" '"\(.state) \(.term) \(.leaderId)"') || return 1
    read -r state term name <<<"$seen"
    [ -n "$name" ] && [ "${first:=$term $name}" = "$term $name" ] || return 1
    if [ "$state" = leader ]; then
      LEADER=$i
      leaders=$((leaders + 1))
    fi
  done
  LEADER_TERM=${first% *}
  [ "$leaders" -eq 1 ] && [ "${first#* }" = "$(node_name "$LEADER")" ]
}

wait_leader() { wait_until "${1:-30}" has_agreed_leader || fail "the nodes did not agree on a leader within ${1:-30} s"; }

# start_cluster SIZE [NAME=value...]: starts a new cluster and waits for a leader.
start_cluster() {
  local i
  new_cluster "$1"
  shift
  cluster_environment+=("$@")
  for ((i = 1; i <= cluster_size; i++)); do
    node_start "$i"
  done
  for ((i = 1; i <= cluster_size; i++)); do
    node_wait_up "$i"
  done
  wait_leader
}

# followers: prints the numbers of all nodes except LEADER.
followers() {
  local i
  for ((i = 1; i <= cluster_size; i++)); do
    [ "$i" -eq "$LEADER" ] || echo "$i"
  done
}

has_compacted_to() { [ "$(node_status "$1" .logBaseIndex)" -ge "$2" ]; }

# has_converged: succeeds if all awake nodes agree on the leader and have applied the same whole log.
has_converged() {
  local i seen first=''
  has_agreed_leader || return 1
  for ((i = 1; i <= cluster_size; i++)); do
    node_is_awake "$i" || continue
    seen=$(node_status "$i" '"\(.lastLogIndex) \(.lastLogTerm) \(.commitIndex) \(.lastApplied)"') || return 1
    [ "${first:=$seen}" = "$seen" ] || return 1
  done
  local last commit applied
  read -r last _ commit applied <<<"$first"
  [ "$last" = "$commit" ] && [ "$commit" = "$applied" ]
}

wait_converged() { wait_until "${1:-30}" has_converged || fail "the nodes did not converge within ${1:-30} s"; }
