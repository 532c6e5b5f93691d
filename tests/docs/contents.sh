#!/usr/bin/env bash
# contents.sh ROOT: checks that docs/index.md and the menu of the site list each page of the manual, and that each page
# has a name of its own, because the site has no directories.
set -euo pipefail
cd "${1:?the root of the project}"

failures=0
complain() {
  echo "$*"
  failures=$((failures + 1))
}

declare -A page_of
for page in docs/glossary.md docs/{using,operating,reference,internals}/*.md; do
  name=$(basename "$page" .md)
  [[ ! -v "page_of[$name]" ]] || complain "$page has the same name as ${page_of[$name]}"
  page_of[$name]=$page
  grep -qF "](${page#docs/})" docs/index.md || complain "docs/index.md does not list $page"
  grep -qF "\"@ref $name\"" docs/site/layout.xml || complain "docs/site/layout.xml does not list $page"
done
echo "${#page_of[@]} pages, $failures errors"
[[ $failures -eq 0 ]]
