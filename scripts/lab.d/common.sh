# Names, messages, the lock, and files that identify processes.
# shellcheck shell=bash disable=SC2034

# Sets all names and paths of a lab. They depend only on its name.
lab_names() {
  lab_name_is_good "$1"
  NAME=$1
  RUN=/run/muster-lab/$NAME      # a tmpfs of the lab: settings, overlays, sockets
  DATA=/var/tmp/muster-lab/$NAME # on disk, so that etcd's fsync costs what it costs
  CGROUP=muster-lab-$NAME        # below every mounted hierarchy
  LOCK=/run/muster-lab.$NAME.lock
}

lab_name_is_good() {
  [[ $1 =~ ^[a-z][a-z0-9-]{0,19}$ ]] ||
    die "bad lab name '$1': 1 to 20 of a-z, 0-9 and -, beginning with a letter"
}

# Sets what the machines see: host names, machine ids and addresses depend on $1. Each lab has its
# own network, so labs with the same addresses do not conflict.
lab_inside() {
  local sum _
  lab_name_is_good "$1"
  INSIDE=$1
  read -r sum _ < <(printf %s "$INSIDE" | cksum)
  SUBNET=10.$((sum % 250 + 1)).0
}

machine_address() { printf '%s.%d' "$SUBNET" $((10 + $1)); }
etcd_address() { printf '%s.%d' "$SUBNET" $((1 + $1)); }

say() { printf 'lab %s: %s\n' "$NAME" "$*"; }
warn() { say "$@" >&2; }
die() {
  printf 'lab%s: %s\n' "${NAME:+ $NAME}" "$*" >&2
  exit 1
}

# Prints the ms of a clock, for measuring durations.
now_ms() {
  local t=${EPOCHREALTIME/[.,]/}
  printf '%d' $((t / 1000))
}
seconds_since() {
  local ms=$(($(now_ms) - $1))
  printf '%d.%02d s' $((ms / 1000)) $((ms % 1000 / 10))
}

# Allows one `up` or `down` of a lab at a time. `down` removes the file, so the shell checks that it
# has locked the present one.
lock() {
  while :; do
    exec 9>"$LOCK"
    if ! flock -n 9; then
      warn 'another up or down of this lab is running; waiting for it'
      flock -w 300 9 || die 'waited 300 s for another up or down of this lab'
    fi
    if [[ $LOCK -ef /proc/self/fd/9 ]]; then return; fi
  done
}

# Prints the mounts, see proc_pid_mountinfo(5). The shell's `read` seeks back after each line, so it
# would miss lines while other labs mount and unmount. `cat` reads larger pieces.
mount_lines() { cat /proc/self/mountinfo; }

# Sets the caller's array `stat` to the fields of /proc/PID/stat after the command's name. The first
# one is the state.
read_stat() {
  local line
  # With `set -e`, a failed $(<file) would end bash 5.2, even in a condition.
  { read -r line <"/proc/$1/stat"; } 2>/dev/null || return 1
  read -ra stat <<<"${line##*) }"
  ((${#stat[@]} > 19))
}

# Prints the pid and the start time of a process. Together they identify it, even if its pid is used
# again.
proc_record() {
  local -a stat
  read_stat "$1" || return 1
  printf '%s %s\n' "$1" "${stat[19]}"
}

# Prints the pid in FILE if that very process is still alive. Otherwise returns 1.
recorded_pid() {
  local pid start
  { read -r pid start <"$1"; } 2>/dev/null || return 1
  local -a stat
  read_stat "$pid" || return 1
  [[ ${stat[0]} != Z && ${stat[19]} == "$start" ]] || return 1
  printf '%s' "$pid"
}

# until_true MS CMD…: waits until CMD succeeds. Returns 1 after MS milliseconds.
until_true() {
  local end=$(($(now_ms) + $1))
  shift
  until "$@"; do
    (($(now_ms) < end)) || return 1
    sleep 0.05
  done
}

# Reads the settings of a lab: COUNT, SERVERS, ETCD_COUNT, MUSTERD, DIST, NODE, SYSTEM and others.
# SYSTEM and SYSTEM_ROOT are empty if the machines use this system's files.
lab_stands() { [[ -e $RUN/complete ]]; }
settings() {
  [[ -e $RUN/settings ]] || die "there is no such lab; scripts/lab --name $NAME up N creates one"
  # shellcheck source=/dev/null
  . "$RUN/settings"
}

# Checks that $1 is a machine of this lab. Sets I to its number and M to its directory.
machine_number() {
  settings
  if ! [[ ${1:-} =~ ^[1-9][0-9]{0,2}$ ]] || (($1 > COUNT)); then
    die "no machine '${1:-}': this lab has machines 1 to $COUNT"
  fi
  I=$1
  M=$RUN/m$1
}
