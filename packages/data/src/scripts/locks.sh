# shellcheck shell=bash
# Functions that keep other operations and units away from data that are being moved or restored.

# Takes the machine's lock for moves and restores, and holds it until the input ends.
hold_machine_lock() {
  local wait_seconds=$1 refusal=$2
  exec 9>/run/muster-move.lock
  flock -w "$wait_seconds" 9 || fail "$refusal"
  echo locked
  exec cat
}

# During a restore, this drop-in keeps a unit from starting whoever asks for it, also after a reboot.
guard_file() {
  local unit=$1
  echo "/etc/systemd/system/$unit.d/muster-data-restore.conf"
}

add_guards() {
  local unit file
  for unit in "$@"; do
    file=$(guard_file "$unit")
    mkdir -p "$(dirname "$file")"
    printf '[Unit]\nAssertPathExists=!%s\n' "$file" >"$file"
  done
  sync -f /etc/systemd/system
  systemctl daemon-reload
}

remove_guards() {
  local unit file
  for unit in "$@"; do
    file=$(guard_file "$unit")
    rm -f "$file"
    rmdir "$(dirname "$file")" 2>/dev/null || true
  done
  sync -f /etc/systemd/system
  systemctl daemon-reload
}
