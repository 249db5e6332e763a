# The lab's network: a bridge in a network namespace of the lab, with a port for each machine and
# each member of etcd. No interface is created in the host's own namespace.
# shellcheck shell=bash

in_switch() { nsenter --net="$RUN/switch" "$@"; }

switch_make() {
  : >"$RUN/switch"
  unshare --net="$RUN/switch" true
  in_switch ip -batch - <<EOT
link set lo up
link add br0 address $(port_mac "$SUBNET.1") type bridge forward_delay 0
addr add $SUBNET.1/24 dev br0
link set br0 up
EOT
}

port_absent() {
  in_switch ip link del "$1" 2>/dev/null || true
  ! in_switch ip link show "$1" >/dev/null 2>&1
}

# port_mac ADDRESS: prints the MAC address for an IP address. It stays the same after a reboot, so
# the other machines' ARP entries stay valid.
port_mac() {
  # shellcheck disable=SC2086
  printf '02:6d:%02x:%02x:%02x:%02x' ${1//./ }
}

# port_make FILE PORT ADDRESS: creates a network namespace that is bound to FILE. Its eth0 has
# ADDRESS and is plugged into the bridge as PORT. A port that was cut stays cut.
port_make() {
  local file=$1 port=$2 address=$3 way state=up mac bridge=br0
  mac=$(port_mac "$address")
  way=$(port_way "$port")
  if [[ $way == both ]]; then state=down; fi
  if [[ $port == m* ]] && port_is_there "wire${port#m}"; then bridge=wire${port#m}; fi
  if mountpoint -q "$file" 2>/dev/null; then umount -l "$file"; fi
  : >"$file"
  until_true 5000 port_absent "$port" || die "the old port $port of the switch does not go away"
  unshare --net="$file" true
  in_switch ip -batch - <<EOT
link add $port type veth peer name eth0 address $mac netns $file
link set $port master $bridge
link set $port $state
EOT
  nsenter --net="$file" ip -batch - <<EOT
link set lo up
addr add $address/24 dev eth0
link set eth0 up
EOT
  nsenter --net="$file" ip -batch - < <(neighbours)
  case $way in
    in) port_deafen "$port" ;;
    out) nsenter --net="$file" ip -batch - < <(routes add) ;;
  esac
}

# Prints fixed ARP entries for all addresses. A machine that can send but not receive could not ask
# for them.
neighbours() {
  local address i
  for ((i = 1; i <= 10 + COUNT; i++)); do
    if ((i > 1 + ETCD_COUNT && i < 11)); then continue; fi
    address=$SUBNET.$i
    printf 'neigh replace %s lladdr %s dev eth0 nud permanent\n' "$address" "$(port_mac "$address")"
  done
}

# Prints which direction of a port is cut: both, in (nothing reaches it) or out (nothing leaves it).
# Prints nothing if it is not cut.
port_way() {
  if [[ -e $RUN/$1.cut ]]; then printf '%s' "$(<"$RUN/$1.cut")"; fi
}

port_address() {
  case $1 in
    m*) machine_address "${1#m}" ;;
    etcd*) etcd_address "${1#etcd}" ;;
  esac
}

# Stops all frames to a port: the bridge forgets its address and sends no floods. Frames from the
# port still pass.
port_deafen() {
  in_switch bridge link set dev "$1" learning off flood off mcast_flood off bcast_flood off
  in_switch bridge fdb del "$(port_mac "$(port_address "$1")")" dev "$1" master 2>/dev/null || true
}

# routes add|del: prints routes that drop all packets to addresses of the lab.
routes() { printf "route $1 blackhole $SUBNET.%s/25\n" 0 128; }

# in_port PORT CMD…: runs CMD in the network of a running machine or of a member of etcd.
in_port() {
  local port=$1 leader
  shift
  case $port in
    m*) leader=$(machine_leader "${port#m}") && nsenter -t "$leader" -n -- "$@" ;;
    etcd*) nsenter --net="$RUN/$port.net" -- "$@" ;;
  esac
}

port_is_there() { in_switch ip link show "$1" >/dev/null 2>&1; }

# port_move PORT BRIDGE: plugs a port into another bridge, if its machine is on.
port_move() {
  port_is_there "$1" || return 0
  in_switch ip link set "$1" master "$2"
  if [[ $(port_way "$1") == in ]]; then port_deafen "$1"; fi
}

# port_cut PORT [--in|--out]
port_cut() {
  local way=both
  case ${2:-} in
    '') ;;
    --in | --out) way=${2#--} ;;
    *) die "unknown option '$2' of cut (--in: nothing reaches it; --out: nothing leaves it)" ;;
  esac
  port_mend "$1"
  printf '%s\n' "$way" >"$RUN/$1.cut"
  port_is_there "$1" || return 0
  case $way in
    both) in_switch ip link set "$1" down ;;
    in) port_deafen "$1" ;;
    out) in_port "$1" ip -batch - < <(routes add) || true ;; # it is off: see port_make
  esac
}

port_mend() {
  local way
  way=$(port_way "$1")
  rm -f "$RUN/$1.cut"
  port_is_there "$1" || return 0
  case $way in
    both) in_switch ip link set "$1" up ;;
    in) in_switch bridge link set dev "$1" learning on flood on mcast_flood on bcast_flood on ;;
    out) in_port "$1" ip -batch - < <(routes del) 2>/dev/null || true ;; # it may have rebooted
  esac
}
