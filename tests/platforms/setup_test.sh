#!/usr/bin/env bash
# setup_test.sh ROOT: runs scripts/setup.sh on a system without apt-get and ninja, with and without a mock of Homebrew.
set -euo pipefail
# shellcheck source=scripts/lib/common.sh
. "${1:?the root of the project}/scripts/lib/common.sh"
catch_exit
make_scratch setup
for program in dirname basename sed c++ cmake pkg-config curl jq; do
  ln -s "$(command -v "$program")" "$scratch/"
done

expect() { # status, part of the output, options
  local status=0 output
  output=$(PATH=$scratch BASH_COMPAT=3.2 "$BASH" "$project_root/scripts/setup.sh" "${@:3}" 2>&1) || status=$?
  [[ $status == "$1" && $output == *"$2"* ]] || fail "setup.sh ${*:3} ended with $status and said: $output"
}

expect 2 $'package manager:\n  ninja, for the program ninja' --run
printf '#!%s\necho "brew $*."\n' "$BASH" >"$scratch/brew"
chmod +x "$scratch/brew"
expect 1 'missing packages: ninja' --library --check
expect 0 'brew install --quiet ninja.' --run
expect 2 '--cross needs apt-get' --cross
