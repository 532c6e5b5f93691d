#!/usr/bin/env bash
# rules.sh ROOT: checks that docs/internals/checks.md explains exactly the rules that a failing test can name.
set -euo pipefail
cd "${1:?the root of the project}"
printed=$(grep -rhoE '"i[A-Z][0-9]+' --include='*.cpp' --include='*.hpp' libraft/testkit/src tests | tr -d '"' | sort -u)
explained=$(sed -nE 's/^\| (i[A-Z][0-9]+) .*/\1/p' docs/internals/checks.md | sort)
if ! diff <(echo "$printed") <(echo "$explained"); then
  echo "< only in the sources, > only in docs/internals/checks.md"
  exit 1
fi
echo "$(wc -l <<<"$printed") rules"
