# The shape "installed": machines get the .deb, and `init` and `join` make them a cluster. Machines
# 1 to SERVERS are servers, each with a member of etcd. SERVERS is 0 in the other shape.
# shellcheck shell=bash

is_installed() { ((${SERVERS:-0} > 0)); }

# Builds $1/muster.deb if $1 is the dist of this checkout and the package is out of date.
installed_package() {
  local deb=$1/muster.deb
  if [[ $1 != "$REPO/dist" ]]; then
    [[ -e $deb ]] || die "$deb is missing: scripts/build-release --deb REVISION $1 creates it"
    return
  fi
  (
    exec 8<"$1"
    flock 8
    if [[ -e $deb && -z $(find "$1/musterd.cjs" "$REPO"/{*.md,docs,packaging,units} \
      "$REPO/scripts/package" "$REPO/scripts/package.d" -newer "$deb" -print -quit) ]]; then exit; fi
    # A local variable would be gone when the trap runs after a failure.
    draft=$(mktemp -d "$1/draft.XXXXXX")
    trap 'rm -rf -- "$draft"' EXIT
    say 'building the .deb'
    "$REPO/scripts/package" deb --arch x64 --fast --out "$draft" >&2 8<&-
    mv "$draft"/*.deb "$deb"
  )
}

verb_package() {
  (($# == 0)) || die "package takes no argument, not '$1'"
  [[ -e $REPO/dist/musterd.cjs ]] || die "$REPO/dist/musterd.cjs is missing: npm run build creates it"
  installed_package "$REPO/dist" >&2
  printf '%s\n' "$REPO/dist/muster.deb"
}

# Writes what an operator would: metadata, and a second socket, by which this system reaches the API.
fill_installed() {
  local root=$1
  mkdir -p "$root/etc/muster" "$root/etc/systemd/system/musterd.service.d"
  cat >"$root/etc/muster/musterd.yaml" <<EOT
machine: { metadata: $(machine_metadata) }
api: { listen: ["unix:/run/muster/muster.sock", "unix:/run/muster-api/muster.sock"] }
EOT
  printf '[Service]\n%s\n' "$(musterd_environment)" >"$root/etc/systemd/system/musterd.service.d/50-lab.conf"
}

# installed_step I CMD…: runs a command in machine I, and keeps its output in the machine's `setup`.
installed_step() {
  local log=$RUN/m$1/setup
  (verb_sh "$@") </dev/null >"$log" 2>&1 9>&- && return
  tail -n 15 "$log" >&2
  die "${*:2:2} failed on $NAME-$1 (scripts/lab --name $NAME down removes the lab)"
}

# installed_form T0: installs the package everywhere, and runs `init` and the `join`s that it prints.
installed_form() {
  local i pid pids=() tokens role
  for ((i = 1; i <= COUNT; i++)); do
    installed_step "$i" dpkg --install /opt/muster/muster.deb &
    pids+=($!)
  done
  for pid in "${pids[@]}"; do wait "$pid"; done
  installed_step 1 musterctl init --address "$(machine_address 1)"
  mapfile -t tokens < <(grep -o 'muster1_\w*' "$RUN/m1/setup")
  # Tests expect units to stay where they are after a machine has joined or returned.
  installed_step 1 sh -c '! musterctl cluster | grep -q rebalance=auto || musterctl cluster set rebalance=manual'
  for ((i = 2; i <= COUNT; i++)); do
    role=worker
    if ((i <= SERVERS)); then role=server; fi
    installed_step "$i" musterctl join "$(machine_address 1)" "${tokens[i > SERVERS]}"
    say "$NAME-$i is a $role after $(seconds_since "$1")"
  done
}

# Prints the pid on this system of the etcd in machine $1. Returns 1 if there is none.
installed_etcd_pid() {
  local pid name
  for pid in $(cgroup_pids "m$1"); do
    # A program for each process would take seconds on a machine with hundreds of units.
    if read -r name 2>/dev/null <"/proc/$pid/comm" && [[ $name == etcd ]]; then printf '%s' "$pid" && return; fi
  done
  return 1
}

# installed_etcd WHAT K: does what differs in the verb `etcd`, and then ends the script.
installed_etcd() {
  case $1 in
    # The stop keeps systemd from restarting it.
    kill) verb_sh "$2" sh -c 'systemctl kill -s KILL muster-etcd; systemctl stop muster-etcd' ;;
    stop | start) verb_sh "$2" systemctl "$1" muster-etcd ;;
    cut | mend) die "etcd $2 has the cable of its machine: scripts/lab --name $NAME $1 $2" ;;
  esac
}
