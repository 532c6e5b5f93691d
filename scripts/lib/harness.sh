# shellcheck shell=bash disable=SC2154  # variables are shared with the calling script
# Starts the programs of tests/cluster that need only the standard library of Python. Source common.sh first.

# exec_harness PROGRAM [ARGUMENT...]: replaces the script by tests/cluster/PROGRAM.py, which tests $KVSERVER.
exec_harness() {
  local python
  [ "$(uname)" = Linux ] || die "runs only on Linux"
  need_programs setpriv
  export KVSERVER
  for python in /usr/bin/python3 python3; do
    if "$python" -ES -c 'import sys; sys.exit(sys.version_info < (3, 10))' 2>/dev/null; then
      # -E ignores PYTHONOPTIMIZE, which would remove the checks. -S hides all installed packages.
      exec "$python" -BESu "$project_root/tests/cluster/$1.py" "${@:2}"
    fi
  done
  die "needs python3 3.10 or newer. Install it with 'scripts/setup.sh --run'"
}
