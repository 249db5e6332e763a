# shellcheck shell=bash
# Functions that examine a unit which has not come up with its new data. Needs directories.sh.

# Prints "HASH DIRECTORY" for each directory. The hash changes when a file is written, added or
# removed. Unlike metadata_digest, it ignores what systemd does for any start: creating a missing
# directory, moving it to /var/lib/private, and changing the owner of its files.
print_fingerprints() {
  local directory path hash
  for directory in "$@"; do
    path=$(locate_data "$(public_path "$directory")")
    hash=$(list_files "$path" | LC_ALL=C sort -z | b2sum -l 128)
    echo "${hash%% *} $directory"
  done
}

list_files() {
  local path=$1
  [[ -n $path ]] || return 0
  find "$path" -mindepth 1 \( -type d -printf '%P\0' -o -printf '%P %s %T@\0' \)
}

# Prints those of the units that have failed, or that wait for a restart after a crash.
print_crashed_units() {
  local unit state
  for unit in "$@"; do
    state=$(systemctl show --property=SubState --value -- "$unit")
    if [[ $state == failed* || $state == auto-restart* ]]; then echo "$unit"; fi
  done
}

# Prints what a unit's programs have last logged. A crash loop repeats its lines, so each counts once.
print_last_log_lines() {
  local unit=$1 seconds=$2 container
  local -a query=(--quiet --output=cat --lines=100 --since="-${seconds}s" "_SYSTEMD_UNIT=$unit")

  # podman logs so many events for each restart that they would hide the container's own lines.
  container=$(journalctl "${query[@]}" --output-fields=CONTAINER_NAME | grep . | tail -n 1) || true
  if [[ -n $container ]]; then
    query+=("CONTAINER_NAME=$container")
  fi

  journalctl "${query[@]}" |
    awk '!seen[$0]++ { print substr($0, 1, 300) }' |
    tail -n 10
}
