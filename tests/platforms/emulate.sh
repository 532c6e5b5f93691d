#!/usr/bin/env bash
# emulate.sh PLATFORM EMULATOR... PROGRAM ARGUMENT...: runs a program of another platform, unless skipped.txt names the
# test in its arguments.
set -euo pipefail
platform=${1:?a platform}
shift
while IFS='|' read -r platforms name reason; do
  if [[ $platforms != \#* && " $platforms " == *" $platform "* && "$* " == *"${name:1}"* ]]; then
    echo "skipped:$reason"
    exit 0
  fi
done <"$(dirname "$0")/skipped.txt"
exec "$@"
