#!/usr/bin/env bash
# rules.sh ROOT: checks that docs/internals/checks.md explains exactly the rules that a failing test can name, and that
# each has the same name there and in invariant_names.hpp.
set -euo pipefail
cd "${1:?the root of the project}"
printed=$(grep -rhoE '"i[A-Z][0-9]+' --include='*.cpp' --include='*.hpp' --exclude=invariant_names.hpp \
  libraft/testkit/src tests | tr -d '"' | sort -u)
explained=$(sed -nE 's/^\| (i[A-Z][0-9]+) .*/\1/p' docs/internals/checks.md | sort)
if ! diff <(echo "$printed") <(echo "$explained"); then
  echo "< only in the sources, > only in docs/internals/checks.md"
  exit 1
fi
named=$(sed -nE 's/^ *\{"(i[A-Z][0-9]+)", "(.*)"\},$/\1 \2/p' libraft/testkit/src/checks/invariant_names.hpp | sort)
if ! diff <(echo "$printed") <(cut -d ' ' -f 1 <<<"$named" | sort); then
  echo "< has no name in invariant_names.hpp, > is there twice, or the sources do not use it"
  exit 1
fi
listed=$(sed -nE 's/^\| (i[A-Z][0-9]+) \| ([^|]*) \| .*/\1 \2/p' docs/internals/checks.md | sort)
if ! diff <(echo "$named") <(echo "$listed"); then
  echo "< only in invariant_names.hpp, > only in docs/internals/checks.md"
  exit 1
fi
if LC_ALL=C grep -vE '^i[A-Z][0-9]+( [a-z-]+){2,5}$' <<<"$named"; then
  echo "these names must be two to five words in lower case"
  exit 1
fi
echo "$(wc -l <<<"$printed") rules"
