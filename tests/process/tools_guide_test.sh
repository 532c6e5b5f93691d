#!/usr/bin/env bash
# Runs the commands of the guides to the tools, with less work than the guides suggest.
# Usage: tools_guide_test.sh FOLDER_OF_THE_PROGRAMS
set -u
# shellcheck source=tests/process/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
# shellcheck source=tests/install/documents.sh
. "$project_root/tests/install/documents.sh"
PATH=$(cd "${1:?the folder of the programs}" && pwd):$PATH
catch_exit
make_scratch tools-guide
cd "$scratch" || exit 1
ln -s "$project_root/scripts" scripts

run_block() {
  local line
  while IFS= read -r line; do
    (eval "$line") >"$scratch/output" 2>&1 || fail "$line ended with $?: $(tail -n 5 "$scratch/output")"
  done <<<"${1%$'\n'}"
  commands= # the guides show the output of longer runs
}

# The guide to linearizability also describes the format of a history, with an example.
# shellcheck disable=SC2016  # the backticks belong to Markdown
sed -n '/^# CLIENT/,/^```/{/^```/!p}' "$project_root/docs/linearizability.md" >history.txt

run_document linearizability.md
run_document simulation.md 's/--seeds 1000 /--seeds 4 /; s/--minutes 10 /--minutes 0.01 /'
run_document explorer.md 's/--minutes 5/--minutes 0.01/'
run_document security.md
expect_equal "the certificates" "$(ls certificates)" $'1.key\n1.pem\n2.key\n2.pem\n3.key\n3.pem\nca.key\nca.pem'
end_test
