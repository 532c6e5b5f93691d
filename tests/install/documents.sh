# shellcheck shell=bash disable=SC2154  # project_root comes from common.sh
# Finds the commands of a document, on a system without Python. Source common.sh first.

# run_document NAME [SED_SCRIPT]: edits the document with the script, and calls `run_block COMMANDS` for each block of
# shell commands.
run_document() {
  local line language='' block='' is_inside=false
  while IFS= read -r line <&3; do
    if [[ ! $line =~ ^\ *\`\`\`(.*)$ ]]; then
      block+=$line$'\n'
    elif ! "$is_inside"; then
      is_inside=true language=${BASH_REMATCH[1]} block=
    else
      is_inside=false
      [ "$language" != sh ] || run_block "$block"
    fi
  done 3< <(sed "${2:-}" "$project_root/docs/$1")
}
