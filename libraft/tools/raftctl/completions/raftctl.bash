# shellcheck shell=bash
# Completes the commands, options, nodes and files of raftctl in bash. The names come from the cluster, so nothing here
# may expand an offer, as `compgen -W` does.
_raftctl() {
  local words offers offer typed kept
  COMPREPLY=()
  # COMP_WORDS would split URLs at their colons. The x stands for the cursor, so that the last word may be empty.
  # shellcheck disable=SC2162  # a backslash quotes the next character, as on the command line
  read -a words <<<"${COMP_LINE:0:COMP_POINT}x"
  typed=${words[-1]%x}
  words[-1]=$typed
  offers=$(raftctl __complete "${words[@]:1}" 2>/dev/null)
  if (($? == 4)); then # the word is a file
    compopt -o default
    return
  fi
  kept=${typed%"${typed##*[:=]}"} # readline replaces only what follows these characters
  while IFS= read -r offer; do
    offer=${offer%%$'\t'*}
    [[ -n $offer && $offer == "$typed"* ]] || continue
    printf -v offer %q "${offer#"$kept"}" # readline inserts it as it is
    COMPREPLY+=("$offer")
  done <<<"$offers"
}
complete -F _raftctl raftctl
