# shellcheck shell=bash disable=SC2034,SC2154  # variables are shared with those who source this
# Runs the commands of a document, and compares their output with it. Source lib.sh first.
#
# The test defines `run_block COMMANDS`, which runs a block of shell commands and sets `output`. The next block of text or
# JSON in the same section must be this output. If it is something else, `run_block` empties the variable `commands`.

# without_chance TEXT: leaves out the numbers of JSON. In other text, leaves out who leads, the numbers of terms and
# entries, and the width of columns.
without_chance() {
  jq -S 'walk(if type == "number" then 0 else . end)' <<<"$1" 2>/dev/null ||
    sed -E 's/  +/ /g; s/ (leader|follower) [0-9]+ [0-9]+ [0-9]+ / role numbers /
      s/^n[1-5] leads in term [0-9]+/someone leads/; s/up to entry [0-9]+/up to an entry/' <<<"$1"
}

# has_settled: succeeds if the cluster is past its start, as the documents assume. A leader alone does not show that.
has_settled() {
  has_agreed_leader && has_converged &&
    [ "$(node_status "$LEADER" '.clusterVersion == .newestClusterVersion and .mayFail > 0 and
      (.peers | all(.answers and .clientUrl != ""))')" = true ]
}
wait_settled() { wait_until 30 has_settled || fail "the cluster did not settle within 30 s"; }

# run_document NAME [SED_SCRIPT]: the script turns the addresses of the document into those of the test.
run_document() {
  local line language='' block='' commands='' is_inside=false
  output=
  while IFS= read -r line <&3; do
    if [[ ! $line =~ ^\ *\`\`\`(.*)$ ]]; then
      if "$is_inside"; then
        block+=$line$'\n'
      elif [[ $line == '#'* ]]; then
        commands=
      fi
    elif ! "$is_inside"; then
      is_inside=true language=${BASH_REMATCH[1]} block=
    else
      is_inside=false
      if [ "$language" = sh ]; then
        commands=$block
        run_block "$commands"
        passed
      elif [ -n "$commands" ]; then
        expect_equal "the output of $commands" "$(without_chance "$output")" "$(without_chance "${block%$'\n'}")"
        commands=
      fi
    fi
  done 3< <(sed "${2:-}" "$project_root/docs/$1")
}
