#!/usr/bin/env bash
# kvserver_words.sh ROOT: checks that the documents list the error codes of the kvserver with their HTTP statuses:
# kvserver_details.md, admin_endpoints.md and http_server.md those for people, formats.md those for messages between nodes.
set -euo pipefail
cd "${1:?the root of the project}"
shopt -s extglob
# The kvserver does not use the replies of error_reply.cpp.
sources=(examples/kvserver/api/*.cpp libraft/http/src/http/!(error_reply).cpp libraft/http/src/http/tls/*.cpp
  libraft/admin/src/admin/*.cpp)

# Prints a line "STATUS CODE" for each code in the tables of errors. A row may list several.
codes_in() {
  awk -F'|' '/^\| [45][0-9][0-9] \| `[a-z_]+`/ {
    gsub(/ /, "", $2); gsub(/[ `]/, "", $3)
    for (i = split($3, words, ","); i > 0; i--) print $2, words[i]
  }' "$@"
}

documented=$(codes_in docs/reference/{kvserver_details,admin_endpoints,http_server}.md)
written=$(grep -ohE 'error_reply\([0-9]+, "[a-z_]+"' "${sources[@]}" | sed -E 's/error_reply\(([0-9]+), "(.*)"/\1 \2/')

failures=0
complain() {
  echo "$*"
  failures=$((failures + 1))
}
while read -r status word; do
  grep -qx "$status $word" <<<"$documented" || complain "the documents do not list $status $word"
done < <(sort -u <<<"$written")
while read -r status word; do
  grep -qF "\"$word\"" "${sources[@]}" || complain "the documents list $status $word, which is not in the sources"
done <<<"$documented"
while read -r twice; do
  complain "the documents list $twice twice"
done < <(sort <<<"$documented" | uniq -d | grep -vx '400 bad_consistency') # of a read, and of a backup

# The error codes of the Raft port.
of_raft_port=$(codes_in docs/internals/formats.md | sort)
of_transport=$({
  grep -ohE 'error_reply\([0-9]+, "[a-z_]+"' libraft/readable/src/http_transport/*.cpp | sed -E 's/error_reply\(([0-9]+), "(.*)"/\1 \2/'
  grep -ohE 'word = "[a-z_]+"' libraft/readable/src/http_transport/*.cpp | sed -E 's/.*"(.*)"/400 \1/'
} | sort -u)
[[ $of_raft_port == "$of_transport" ]] ||
  complain "docs/internals/formats.md and the sources differ: $(diff <(echo "$of_raft_port") <(echo "$of_transport"))"

count=$(wc -l <<<"$documented")
if [[ $count -lt 10 ]]; then complain "docs/reference/kvserver_details.md: cannot parse the table of errors"; fi
echo "$count error codes, $failures errors"
[[ $failures -eq 0 ]]
