# The verbs of `scripts/lab`.
# shellcheck shell=bash

verb_check() {
  (($# <= 1)) || die "check takes one system at most, not '$*'"
  if [[ ${1:-} != --kernel ]]; then check_tools etcd:etcd-server; fi
  check_kernel
  [[ ${1:---kernel} == --kernel ]] || system_is_made "$1" ||
    die "the root of $1 does not exist yet (scripts/lab prepare $1 creates it)"
}

verb_up() {
  local etcd_count=1 musterd=1 dist=$REPO/dist count='' i k t0 things=()
  local installed=0 servers=''
  MUSTERD_ENV=() BINDS=() SYSTEM='' SERVERS=0 NET_ADMIN=0 STORAGE=0
  lab_inside "$NAME"
  while (($#)); do
    case $1 in
      --installed) installed=1 ;;
      --servers) servers=${2:-} && shift ;;
      --etcd) etcd_count=${2:-} && shift ;;
      --etcd=*) etcd_count=${1#*=} ;;
      --no-etcd) etcd_count=0 && musterd=0 ;;
      --no-musterd) musterd=0 ;;
      --env) MUSTERD_ENV+=("${2:-}") && shift ;;
      --as) lab_inside "${2:-}" && shift ;;
      --system) SYSTEM=${2:-} && { [[ $SYSTEM == host ]] || system_is_known "$SYSTEM"; } && shift ;;
      --net-admin) NET_ADMIN=1 ;;
      --storage) STORAGE=1 ;;
      --bind) BINDS+=("$(readlink -e -- "${2:-}")") || die "--bind: there is no directory '${2:-}'" && shift ;;
      --dist) dist=$(readlink -f -- "${2:-}") && shift ;;
      -*) die "unknown option '$1' of up (scripts/lab --help lists them)" ;;
      *) [[ -z $count ]] || die "up takes one number, not '$count' and '$1'" && count=$1 ;;
    esac
    shift || die 'the last option of up needs a value'
  done
  count=${count:-3}
  if ! [[ $count =~ ^[1-9][0-9]{0,2}$ ]] || ((count > 200)); then
    die "bad number of machines '$count' (1 to 200)"
  fi
  [[ $etcd_count =~ ^[0135]$ ]] || die "bad number of etcd members '$etcd_count' (1, 3 or 5)"
  if ((installed)); then
    ((etcd_count == 1 && musterd)) || die '--installed brings its own etcd and musterd: leave out --etcd, --no-etcd and --no-musterd'
    SERVERS=${servers:-$((count < 3 ? count : 3))} SYSTEM=${SYSTEM:-bare-trixie} etcd_count=0
    if ! [[ $SERVERS =~ ^[1-6]$ ]] || ((SERVERS > count)); then
      die "bad number of servers '$SERVERS' (1 to 6, and no more than there are machines)"
    fi
  elif [[ -n $servers ]]; then die '--servers needs --installed'; fi
  if [[ $SYSTEM == host ]]; then SYSTEM=''; fi
  lock
  if lab_stands; then
    up_again "$count" "$SYSTEM" "$SERVERS"
    return
  fi
  check_tools
  if ((etcd_count)); then check_tools etcd:etcd-server; fi
  check_kernel
  if ((musterd)) && [[ ! -e $dist/musterd.cjs ]]; then
    die "$dist/musterd.cjs is missing: npm run build creates it (or use --no-musterd)"
  fi
  if is_installed; then installed_package "$dist"; fi
  if [[ -n $SYSTEM ]]; then system_make "$SYSTEM"; fi
  t0=$(now_ms)
  clear_away
  trap 'trap - INT TERM; warn "interrupted; removing the lab"; clear_away; rm -f "$LOCK"; exit 130' INT TERM
  lay_out "$count" "$etcd_count" "$musterd" "$dist"
  settings
  for ((k = 1; k <= ETCD_COUNT; k++)); do
    etcd_start "$k"
    things+=("etcd$k")
  done
  for ((i = 1; i <= COUNT; i++)); do
    machine_number "$i"
    machine_start
    things+=("m$i")
  done
  wait_ready "$t0" "${things[@]}"
  if is_installed; then installed_form "$t0"; fi
  : >"$RUN/complete"
  say "$COUNT machine$( ((COUNT == 1)) || echo s) up after $(seconds_since "$t0")"
}

up_again() {
  SERVERS=0
  settings
  [[ $2 == "$SYSTEM" ]] ||
    die "it runs already with $(system_title "$SYSTEM"); for $(system_title "$2"): scripts/lab --name $NAME down, then up"
  (($1 == COUNT)) ||
    die "it runs already with $COUNT machines; for $1: scripts/lab --name $NAME down, then up $1"
  (($3 == SERVERS)) || die "it runs already in another shape; scripts/lab --name $NAME down, then up"
  say 'it runs already:'
  verb_status
}

quoted() { if (($#)); then printf '%q ' "$@"; fi; }

# Creates the lab's directories, cgroups, network and settings. Everything in $RUN is removed by one
# unmount.
lay_out() {
  local i node node_inside root=''
  mkdir -p "$RUN" "$4"
  mount -t tmpfs -o mode=0755 muster-lab "$RUN"
  mkdir -p "$DATA"
  cgroup_make ''
  cgroup_make supervisors
  switch_make
  for ((i = 1; i <= $1; i++)); do mkdir -p "$RUN/m$i/root" "$RUN/m$i/api"; done
  node=$(check_node)
  node_inside=$node
  if [[ $node != /usr/* ]]; then node_inside=/usr/local/bin/node; fi
  if [[ -n $SYSTEM ]]; then root=$(system_root "$SYSTEM"); fi
  # The release's Node.js is too old for muster, and this system's may need other libraries.
  if [[ -n $SYSTEM && $SYSTEM != bare-* ]]; then
    node=$("$REPO/scripts/package" --node)/node node_inside=/opt/node/bin/node
  fi
  {
    printf 'INSIDE=%q SUBNET=%q\n' "$INSIDE" "$SUBNET"
    printf 'COUNT=%q ETCD_COUNT=%q MUSTERD=%q DIST=%q NODE=%q NODE_INSIDE=%q\n' \
      "$1" "$2" "$3" "$4" "$node" "$node_inside"
    printf 'SYSTEM=%q SYSTEM_ROOT=%q SERVERS=%q\n' "$SYSTEM" "$root" "$SERVERS"
    printf 'MUSTERD_ENV=(%s)\n' "$(quoted ${MUSTERD_ENV[@]+"${MUSTERD_ENV[@]}"})"
    printf 'NET_ADMIN=%q STORAGE=%q\n' "$NET_ADMIN" "$STORAGE"
    printf 'BINDS=(%s)\n' "$(quoted ${BINDS[@]+"${BINDS[@]}"})"
  } >"$RUN/settings"
}

verb_down() {
  (($# == 0)) || die "down takes no argument, not '$1'"
  lock
  local what='there was nothing to remove'
  if [[ -e $RUN || -e $DATA || -n $(cgroup_pids) ]]; then what='removed'; fi
  clear_away
  rm -f "$LOCK"
  say "$what"
}

# Removes everything of a lab with this name: processes, mounts, namespaces, cgroups and files.
clear_away() {
  local -a mounts
  local line i
  cgroup_remove ''
  mapfile -t mounts < <(
    while read -r _ _ _ _ line _; do
      if [[ $line == "$RUN" || $line == "$RUN"/* ]]; then printf '%s\n' "$line"; fi
    done < <(mount_lines)
  )
  for ((i = ${#mounts[@]} - 1; i >= 0; i--)); do
    umount "${mounts[i]}" 2>/dev/null || umount -l "${mounts[i]}"
  done
  rm -rf --one-file-system -- "$RUN" "$DATA"
}

verb_sh() {
  machine_number "${1:-}"
  shift
  LEADER=$(machine_leader "$I") || die "$NAME-$I is off (scripts/lab --name $NAME boot $I)"
  (($#)) || set -- bash -l
  cgroup_enter_machine "$I"
  exec env -i PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin \
    HOME=/root USER=root LANG=C.UTF-8 TERM="${TERM:-dumb}" \
    nsenter -t "$LEADER" -m -u -i -n -p -C -r -w -- "$@"
}

verb_kill() {
  local pid end
  machine_number "${1:-}"
  if machine_off "$I"; then
    say "$NAME-$I is off already"
    return
  fi
  # The network is cut first, because a machine without power cannot close its connections.
  in_switch ip link set "m$I" down 2>/dev/null || true
  end=$(($(now_ms) + 20000))
  # Repeats the signal, because the machine may be rebooting and have no init at the moment.
  until machine_off "$I"; do
    pid=$(machine_leader "$I") || pid=$(recorded_pid "$M/nspawn") || pid=''
    if [[ -n $pid ]]; then kill -KILL "$pid" 2>/dev/null || true; fi
    (($(now_ms) < end)) || die "waited 20 s for $NAME-$I to end after SIGKILL"
    sleep 0.02
  done
}

verb_boot() {
  local t0
  machine_number "${1:-}"
  machine_off "$I" || { say "$NAME-$I is on already" && return; }
  t0=$(now_ms)
  machine_start
  wait_ready "$t0" "m$I"
}

verb_hang() { machine_number "${1:-}" && machine_signal "$I" STOP; }
verb_resume() { machine_number "${1:-}" && machine_signal "$I" CONT; }
verb_cut() { machine_number "${1:-}" && port_cut "m$I" "${2:-}"; }
verb_mend() { machine_number "${1:-}" && port_mend "m$I"; }

# Without a number, prints the socket of the first running machine whose musterd has created it.
verb_socket() {
  if (($#)); then
    machine_number "$1"
    printf '%s\n' "$M/api/muster.sock"
    return
  fi
  settings
  for ((I = 1; I <= COUNT; I++)); do
    [[ -S $RUN/m$I/api/muster.sock ]] || continue
    if machine_off "$I"; then continue; fi
    printf '%s\n' "$RUN/m$I/api/muster.sock"
    return
  done
  die 'musterd has not yet served its API on any machine that is on'
}

verb_net() {
  settings
  (($#)) || die 'net needs a command'
  exec nsenter --net="$RUN/switch" -- "$@"
}

# Runs in the foreground until its input ends.
verb_relay() {
  settings
  exec nsenter --net="$RUN/switch" -- "$NODE" "$REPO/scripts/lab.d/relay.mjs"
}
