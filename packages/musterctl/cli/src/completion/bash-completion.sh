# bash completion for musterctl, also when it is called fleetctl
# shellcheck shell=bash
_musterctl() {
  local line program=${COMP_WORDS[0]/#\~/$HOME}
  COMPREPLY=()
  while IFS= read -r line; do
    COMPREPLY+=("$line")
  done < <("$program" __complete bash -- "${COMP_LINE:0:COMP_POINT}" "$COMP_WORDBREAKS" 2>/dev/null)
  # The word goes on: a directory, an instance, a value.
  if ((${#COMPREPLY[@]} == 1)) && [[ ${COMPREPLY[0]} == *[/@=] ]]; then
    compopt -o nospace 2>/dev/null
  fi
}
complete -F _musterctl musterctl fleetctl
