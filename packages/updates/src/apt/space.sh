# shellcheck shell=dash
# The functions that find out whether the plan of a freeze fits on the disks. They run with apt.sh.

# Prints the size of the new files. The old ones are not freed for as long as an undo keeps them.
installed_bytes() {
  awk '
    /^Package:/ { name = $2 }
    /^Installed-Size:/ { size[name] = $2 }
    END {
      for (name in size) sum += size[name]
      printf "%.0f\n", sum * 1024
    }
  ' records
}

free_bytes() {
  local blocks
  blocks=$(stat -f -c '%a * %S' "$1")
  # shellcheck disable=SC2004 # The variable is an expression.
  echo $(($blocks))
}

# Takes a directory, a number of bytes, and a name for what needs them. Prints nothing if they fit.
describe_shortage() {
  local directory="$1" needed="$2" what="$3" free
  free=$(free_bytes "$ROOT$directory")
  [ "$free" -ge "$needed" ] ||
    echo "$what needs $((needed >> 20)) MB in $directory, which has $((free >> 20)) MB free"
}

# Takes the arguments of describe_shortage.
assert_free() {
  local shortage
  shortage=$(describe_shortage "$@")
  [ -z "$shortage" ] || fail "$shortage. Make room there"
}

has_new_kernel() {
  grep -q '^linux-image-[^ ]*[0-9]\.[0-9][^ ]* - ' plan
}

largest_in_boot() {
  find "$ROOT/boot" -maxdepth 1 -type f -name "$1" -printf '%s\n' | sort -n | tail -n 1
}

# Prints the bytes that so many more kernels and initrds need, once the old kernels are removed.
# No package knows the size of its initrd, so the present ones serve as the measure.
boot_bytes() {
  local kernels="$1" initrds="$2" old kernel initrd
  old=$(list_old_kernels | grep -c '^linux-image-') || true
  kernel=$(largest_in_boot 'vmlinu*')
  initrd=$(largest_in_boot 'initrd*')
  echo $(((kernels - old) * ${kernel:-0} + (initrds - old) * ${initrd:-0}))
}

# Prints the installed packages with an update that rebuilds the initrd. The new initrd is written
# beside the old one, and dpkg fails if there is no room for that.
list_initrd_updates() {
  local name file
  while read -r name _; do
    for file in triggers postinst; do
      dpkg-query --control-show "$name" "$file" 2>/dev/null || true
    done | if grep -Eq 'update-initramfs|/etc/kernel/postinst\.d'; then echo "$name"; fi
  done <plan
}

# Adds what does not fit into /boot to the file "excluded". Prints why, if there is anything.
exclude_for_full_boot() {
  local needed shortage names
  [ -s plan ] && [ -d "$ROOT/boot" ] || return 0
  needed=$(boot_bytes 0 1)
  shortage=$(describe_shortage /boot "$needed" 'a new initrd')
  names=$([ -z "$shortage" ] || list_initrd_updates | xargs)
  if has_new_kernel; then
    needed=$(boot_bytes 1 1)
    shortage=$(describe_shortage /boot "$needed" 'the new kernel')
    names="linux-image-* linux-headers-* $names"
  fi
  [ -n "$shortage" ] && [ -n "$names" ] || return 0
  print_pin "$names" '*' -1 >>excluded
  echo "$shortage"
}

# Runs when a freeze ends, and takes its exit status. On a full disk any command may fail, and the
# message may be lost with it, so both the log and the disk are asked.
note_full_disk() {
  local status="$1" errors='No space left on device|Disk quota exceeded|enough free space in'
  # shellcheck disable=SC2153 # apt.sh sets DIRECTORY.
  if [ "$status" = 0 ] && [ ! -e download-errors ]; then
    rm -f "$LOGS/disk-full"
  elif grep -Eq "$errors" "$LOG" || [ "$(free_bytes "$DIRECTORY")" -lt $((16 << 20)) ]; then
    touch "$LOGS/disk-full"
  else
    rm -f "$LOGS/disk-full"
  fi
}
