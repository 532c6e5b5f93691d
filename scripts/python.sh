#!/usr/bin/env bash
# Runs a Python module, such as pytest, with an interpreter that has it.
#
# Usage: scripts/python.sh MODULE [ARGUMENT...]
#
# The system's interpreter comes first, because scripts/setup.sh installs Debian's packages, and a python3 from pyenv or
# a virtual environment does not see them.
set -euo pipefail
# shellcheck source=scripts/lib/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"

case "${1:-}" in
  -h | --help)
    print_usage
    exit 0
    ;;
  '' | -*) die "needs the name of a module (see --help)" ;;
esac

options=(-B)
if [ "$1" = pytest ] && [ -w "$project_root/build" ]; then
  # ctest starts pytest once for each test, and to compile the tests and the harness is nearly half of such a start.
  unset PYTHONDONTWRITEBYTECODE
  options=(-X "pycache_prefix=$project_root/build/pycache")
fi

for python in /usr/bin/python3 python3; do
  if "$python" -c 'import importlib.util, sys; sys.exit(not importlib.util.find_spec(sys.argv[1]))' "$1" 2>/dev/null; then
    exec "$python" "${options[@]}" -m "$@"
  fi
done
die "no python3 has the module '$1'. Install it with: scripts/setup.sh"
