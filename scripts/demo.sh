#!/usr/bin/env bash
# Builds the kvserver and runs a cluster that you can watch and break in your browser.
#
# Usage: scripts/demo.sh
#
# To run another kvserver than the release build, set the variable KVSERVER to its path.
set -u
# shellcheck source=scripts/lib/portable.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib/portable.sh"
# shellcheck source=scripts/lib/build.sh
. "$project_root/scripts/lib/build.sh"

case "${1:-}" in
  '') ;;
  -h | --help)
    print_usage
    exit 0
    ;;
  *) die "unknown option '$1' (see --help)" ;;
esac
ensure_kvserver
exec "$KVSERVER" --demo
