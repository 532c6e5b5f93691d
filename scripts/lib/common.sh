# shellcheck shell=bash disable=SC2034,SC2154,SC2120,SC2119  # variables are shared with the calling script
# Messages, waiting for conditions, temporary folders and clean-up, for all scripts. Source this file.

# shellcheck source=scripts/lib/portable.sh
. "$(dirname "${BASH_SOURCE[0]}")/portable.sh"

# fail MESSAGE: exits with 1, when a test or check failed.
fail() {
  printf 'FAIL: %s\n' "$*" >&2
  exit 1
}

# need_bash MAJOR MINOR: exits if this version of bash lacks EPOCHREALTIME and SRANDOM.
need_bash() {
  (($1 * 100 + $2 >= 501)) || die "needs bash 5.1 or newer, and this is bash $1.$2"
}
need_bash "${BASH_VERSINFO[0]}" "${BASH_VERSINFO[1]}"

# need_programs NAME...: exits if one of them is not installed.
need_programs() {
  local program
  for program in "$@"; do
    command -v "$program" >/dev/null || die "the program '$program' is missing. Install it with 'scripts/setup.sh --run', or for tests with 'scripts/setup.sh'"
  done
}

# wait_until SECONDS COMMAND...: repeats the command until it succeeds. Returns 1 after this time.
wait_until() {
  local deadline=$((SECONDS + $1))
  shift
  until "$@"; do
    [ "$SECONDS" -lt "$deadline" ] || return 1
    sleep 0.05
  done
}

# choose_seed: sets SEED to a fresh seed, unless the caller chose one.
choose_seed() {
  SEED=${SEED:-$((SRANDOM % 1000000))}
  [[ $SEED =~ ^(0|[1-9][0-9]{0,8})$ ]] || die "SEED must be a whole number with at most nine digits"
}

# on_exit FUNCTION: calls the function with the exit status when the script ends. The last one registered runs first.
exit_actions=()
on_exit() { exit_actions+=("$1"); }

run_exit_actions() {
  local status=$? i
  trap - EXIT
  for ((i = ${#exit_actions[@]} - 1; i >= 0; i--)); do
    "${exit_actions[i]}" "$status"
  done
  exit "$status"
}

# catch_exit: makes on_exit work. A subshell that cleans up after itself calls it too.
catch_exit() {
  exit_actions=()
  trap run_exit_actions EXIT
  trap 'exit 129' HUP
  trap 'exit 130' INT
  trap 'exit 143' TERM
}

# make_scratch NAME: creates a temporary folder, $scratch. It is removed at the end, unless the script failed.
make_scratch() {
  scratch=$(mktemp -d "${TMPDIR:-/tmp}/kvserver-$1.XXXXXX") || die "cannot create a folder in ${TMPDIR:-/tmp}"
  on_exit remove_scratch
}

remove_scratch() {
  if [ "$1" -eq 0 ] || [ "$1" -ge 128 ]; then
    rm -rf "$scratch"
  else
    printf 'Logs and data are in %s\n' "$scratch" >&2
  fi
}
