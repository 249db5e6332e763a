# One machine. A supervisor mounts its disk and starts systemd-nspawn again after each reboot.
# shellcheck shell=bash

# The exit status of systemd-nspawn with --keep-unit when the machine reboots.
EXIT_REBOOT=133

machine_start() {
  rm -f "$M/exit"
  (
    exec 9>&- </dev/null >>"$M/log" 2>&1
    cd /
    exec env -i PATH="$PATH" setsid unshare --mount --propagation private \
      "$LAB_SCRIPT" --name "$NAME" supervise "$I"
  ) &
  proc_record $! >"$M/supervisor" || true
  disown # the shell must not report its end
}

# The supervisor. The machine's disk is mounted only in its mount namespace, and ends with it.
verb_supervise() {
  local status=0 other
  machine_number "$1"
  cgroup_enter supervisors
  # Mounts of other labs are removed from this namespace. Otherwise they would outlive the `down` of
  # those labs.
  for other in /run/muster-lab/*; do
    if [[ $other == "$RUN" ]] || ! mountpoint -q "$other"; then continue; fi
    # This fails if that lab is being removed just now, which takes its mounts from here as well.
    umount -R -l "$other" || true
  done
  machine_mount
  # systemd-nspawn leaves directories here. In this tmpfs they end with the namespace.
  mkdir -p /run/systemd/nspawn
  mount -t tmpfs -o mode=0755 tmpfs /run/systemd/nspawn
  while :; do
    # Removes what the last boot has left: processes, cgroups and old sockets.
    cgroup_remove "m$I"
    find "$M/api" -mindepth 1 -delete
    cgroup_make "m$I"
    cpu_limit
    port_make "$M/net" "m$I" "$(machine_address "$I")"
    machine_boot && status=0 || status=$?
    printf '%(%T)T nspawn ended with %d\n' -1 "$status"
    ((status == EXIT_REBOOT)) || break
  done
  cgroup_remove "m$I"
  printf '%d\n' "$status" >"$M/exit"
}

machine_mount() {
  local fresh=0 dir
  if [[ ! -d $M/upper ]]; then
    fresh=1
    mkdir "$M/upper" "$M/work"
    hide_host
  fi
  mount -t overlay overlay -o "lowerdir=${SYSTEM_ROOT:-/},upperdir=$M/upper,workdir=$M/work" "$M/root"
  # The overlay of / does not contain other file systems, so these directories need their own
  # overlays.
  for dir in usr var opt; do
    if [[ -n $SYSTEM ]] || ! mountpoint -q "/$dir"; then continue; fi
    mkdir -p "$M/upper.$dir" "$M/work.$dir"
    mount -t overlay overlay \
      -o "lowerdir=/$dir,upperdir=$M/upper.$dir,workdir=$M/work.$dir" "$M/root/$dir"
  done
  if ((fresh)); then fill_machine "$M/root"; fi
}

machine_boot() {
  local binds=(--bind-ro="$DIST:/opt/muster" --bind="$M/api:/run/muster-api") environment=() dir
  for dir in ${BINDS[@]+"${BINDS[@]}"}; do binds+=(--bind-ro="$dir"); done
  if ((${NET_ADMIN:-0})); then binds+=(--capability=CAP_NET_ADMIN); fi
  if ((${STORAGE:-0})); then
    mkdir -p "$DATA/shared"
    for dir in /dev/loop* "$DATA/shared:/mnt/shared"; do binds+=(--bind="$dir"); done
  fi
  # The state is on a disk, so that etcd's fsync costs what it costs.
  if is_installed; then
    [[ -d $DATA/m$I ]] || mkdir -m 0700 "$DATA/m$I"
    binds+=(--bind="$DATA/m$I:/var/lib/muster")
  fi
  # systemd 256 and later do not run with cgroups v1, which this system may have.
  if [[ -n $SYSTEM ]]; then environment+=(SYSTEMD_NSPAWN_UNIFIED_HIERARCHY=1); fi
  if [[ $SYSTEM != bare-* && $NODE != "$NODE_INSIDE" ]]; then binds+=(--bind-ro="$NODE:$NODE_INSIDE"); fi
  # keepalived adds addresses, and nft adds rules.
  if [[ $SYSTEM == ha ]]; then binds+=(--capability=CAP_NET_ADMIN); fi
  # podman needs these system calls, a file system that is not an overlay, and the settings of the
  # machine's own network namespace.
  if system_has_podman; then
    mkdir -p "$M/containers" "$M/image-builds"
    binds+=(--bind="$M/image-builds:/var/cache/muster_images")
    environment+=(SYSTEMD_NSPAWN_API_VFS_WRITABLE=network)
    binds+=(--bind="$M/containers:/var/lib/containers" --capability=CAP_NET_ADMIN --system-call-filter='bpf keyctl add_key')
  fi
  (
    cgroup_enter "m$I"
    proc_record "$BASHPID" >"$M/nspawn"
    exec env -i PATH="$PATH" SYSTEMD_NSPAWN_LOCK=0 ${environment[@]+"${environment[@]}"} systemd-nspawn --quiet --boot \
      --directory="$M/root" --machine="$NAME-$I" --keep-unit --register=no --settings=no \
      --network-namespace-path="$M/net" --resolv-conf=off --timezone=off --link-journal=no \
      --console=read-only "${binds[@]}"
  )
}

# Prints the pid of the machine's init on this system. Returns 1 if there is none.
machine_leader() {
  local nspawn child status newline=$'\n'
  local -a children
  nspawn=$(recorded_pid "$RUN/m$1/nspawn") || return 1
  { read -ra children <"/proc/$nspawn/task/$nspawn/children"; } 2>/dev/null || true
  for child in ${children[@]+"${children[@]}"}; do
    # Reads the file in one piece. `read` would seek back after each line, and the content changes.
    { status=$(<"/proc/$child/status"); } 2>/dev/null || continue
    [[ $status =~ ${newline}NSpid:[[:space:]]+${child}[[:space:]]1${newline} ]] || continue
    printf '%s' "$child"
    return
  done
  return 1
}

# Sets STATE to off, booting or running, and LEADER to the pid of the machine's init or ''.
# shellcheck disable=SC2034
machine_state() {
  LEADER=''
  if LEADER=$(machine_leader "$1"); then
    STATE=booting
    if [[ -S /proc/$LEADER/root/run/dbus/system_bus_socket ]]; then STATE=running; fi
  elif recorded_pid "$RUN/m$1/supervisor" >/dev/null; then
    STATE=booting
  else
    STATE=off
  fi
}

# Whether systemd of machine I answers on the system bus.
machine_answers() {
  local bus
  LEADER=$(machine_leader "$1") || return 1
  bus=/proc/$LEADER/root/run/dbus/system_bus_socket
  [[ -S $bus ]] && timeout 5 busctl --address="unix:path=$bus" call org.freedesktop.systemd1 \
    /org/freedesktop/systemd1 org.freedesktop.DBus.Peer Ping >/dev/null 2>&1
}

# machine_signal I SIGNAL: sends a signal to all processes of a machine, but not to systemd-nspawn.
machine_signal() {
  local nspawn
  local -a pids
  nspawn=$(recorded_pid "$RUN/m$1/nspawn") || die "$NAME-$1 is off (scripts/lab --name $NAME boot $1)"
  mapfile -t pids < <(cgroup_pids "m$1" | grep -vx "$nspawn")
  # A process may have ended since it was listed.
  kill "-$2" "${pids[@]}" 2>/dev/null || true
}

machine_off() { ! recorded_pid "$RUN/m$1/supervisor" >/dev/null; }
