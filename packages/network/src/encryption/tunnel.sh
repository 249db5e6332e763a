# shellcheck shell=bash
# Manages the WireGuard tunnel between the cluster's addresses. Each step can be repeated.
#   check       fails if this machine lacks something that the tunnel needs
#   apply STAGE OWN_ADDRESS KEY_FILE containers|no-containers
#               reads a line "ADDRESS PUBLIC_KEY" for each peer, and then prints what describe does
#   describe    prints the kernel's state, so that changes by others can be noticed
#   remove
set -euo pipefail
export LC_ALL=C PATH=$PATH:/usr/sbin:/sbin

readonly device=muster0 port=7453 peer_table=7453 probe_table=7454
readonly filter_table='table inet muster-tunnel' service=muster-tunnel.service
# This mark is on the answers of containers that were asked at another address than the cluster's.
readonly outside_mark=0x100000
# systemd-networkd removes all foreign rules and routes, except those of this protocol.
readonly protocol='protocol kernel'
readonly no_wireguard='the kernel has no WireGuard: install the package wireguard-go'

fail() {
  echo "$1" >&2
  exit 1
}

has() {
  command -v "$1" >/dev/null
}

has_device() {
  ip link show "$device" &>/dev/null
}

check_programs() {
  has ip || fail 'ip is missing: install the package iproute2'
  has nft || fail 'nft is missing: install the package nftables'
  has wg || fail 'wg is missing: install the package wireguard-tools'
}

check() {
  check_programs
  [[ -e /sys/module/wireguard ]] || has wireguard-go || modprobe --dry-run wireguard 2>/dev/null ||
    fail "$no_wireguard"
}

# wireguard-go has a service of its own, which outlasts musterd at a restart and at a shutdown.
create_device() {
  if ip link add "$device" type wireguard 2>/dev/null; then
    return
  fi
  has wireguard-go || fail "$no_wireguard"
  systemctl stop "$service" 2>/dev/null || true
  systemd-run --quiet --collect --unit "$service" --slice muster.slice \
    --description "muster's encrypted tunnel" -p Type=forking -p OOMScoreAdjust=-900 \
    -p DefaultDependencies=no -p IgnoreOnIsolate=yes -p Before=musterd.service \
    wireguard-go "$device" 2>/dev/null || fail "wireguard-go does not start: see journalctl -u $service"
}

print_wireguard_config() {
  local address host
  printf '[Interface]\nPrivateKey=%s\nListenPort=%s\n' "$private_key" "$port"
  for address in "${!peers[@]}"; do
    host=$address
    [[ $family == -4 ]] || host=[$address]
    printf '[Peer]\nPublicKey=%s\nEndpoint=%s\nAllowedIPs=%s\n' "${peers[$address]}" "$host:$port" "$address"
    # The keepalive makes a rebooted machine shake hands at once.
    echo PersistentKeepalive=25
  done
}

# WireGuard's default of 1420 makes large responses hang in networks with a smaller MTU. wireguard-go
# loses packets that do not fit the real interface with their 60 bytes of headers. IPv6 needs 1280.
print_mtu() {
  local real
  read -r _ _ _ _ real _ < <(ip -4 address show to "$own" 2>/dev/null) || real=1500
  echo $((real < 1340 ? real - 60 : 1280))
}

configure_device() {
  local mtu
  has_device || create_device
  # /proc/sys is read-only in some containers. If this setting matters there, the probe fails.
  { echo 2 >"/proc/sys/net/ipv4/conf/$device/rp_filter"; } 2>/dev/null || true
  wg syncconf "$device" <(print_wireguard_config)
  # Even a loose rp_filter drops the packets of an interface without an address.
  ip address replace 127.74.53.1/32 dev "$device" scope host
  mtu=$(print_mtu)
  ip link set "$device" mtu "$mtu" up
}

# Prints the routing rules that decide which packets take the tunnel, each with its priority first.
#
# Peers keep their usual addresses inside the tunnel, so the destination alone cannot decide that.
# The kernel tries the rules in the order of their priorities. All conditions of one rule have to
# hold, and there is no "or". So each exception is a rule of its own, which jumps over the lookup.
#
#   7450  Is it the probe of the tunnel?           yes: table 7454, always into the tunnel
#           | no
#   7451  Is it WireGuard itself, ssh, muster's    yes ------------------+
#         own TLS, or a marked answer?                                   |
#           | no                                                         |
#   7452  Is its source the cluster address,       yes ---+              |
#         or not chosen yet?                              |              |
#           | no                                          |              |
#   7453  Was it sent by this machine, and so      yes ---|--------------+
#         from another of its addresses?                  |              |
#           | no: forwarded, as for a container           |              |
#   7454  (target of jumps) <-----------------------------+              |
#           |                                                            |
#   7455  Is it TCP, UDP, SCTP or ICMP, and does   yes: into the tunnel  |
#         table 7453 have its destination?                               |
#           | no                                                         |
#   7459  (target of jumps) <--------------------------------------------+
#           |
#         the machine's ordinary routes
#
# The rules are the same in every stage. Only table 7453 changes: it is empty in the stage "accept",
# and has a route to each peer afterwards. "iif lo" means that this machine has sent the packet.
#
# Each rule takes effect as soon as it is added. So the targets of the jumps are printed first, and
# the lookup in table 7453 last, when all of its exceptions are in place.
print_rules() {
  local ports number
  echo '7459 nop'
  echo '7454 nop'

  # The probe takes the tunnel in every stage.
  echo "7450 iif lo ipproto 6 sport $port dport 7450 lookup $probe_table"
  echo "7450 iif lo ipproto 6 sport 7450 dport $port lookup $probe_table"

  # WireGuard's own packets carry the tunnel, and cannot go through it.
  echo "7451 ipproto 17 dport $port goto 7459"
  # A worker finds its new address by connecting a UDP socket to this port of a server.
  echo '7451 ipproto 17 dport 7450 goto 7459'
  # ssh, muster's API and etcd are encrypted already, and have to work while the tunnel is broken.
  for ports in 22 7450-7452; do
    echo "7451 ipproto 6 dport $ports goto 7459"
    # Port 22 inside a container is not the machine's ssh.
    echo "7451 iif lo ipproto 6 sport $ports goto 7459"
  done
  # Answers from other addresses, such as a floating one, go back the way that the request came.
  echo "7451 fwmark $outside_mark/$outside_mark goto 7459"

  echo "7452 from $own goto 7454"
  if [[ $family == -4 ]]; then
    # A new connection looks up its route before it has a source address.
    echo '7452 from 0.0.0.0/32 goto 7454'
    echo '7453 iif lo goto 7459'
  else
    # These two halves match every source address. A lookup that has none yet matches neither, and
    # so reaches 7454 without a jump.
    echo '7453 iif lo from ::/1 goto 7459'
    echo '7453 iif lo from 8000::/1 goto 7459'
  fi

  # A rule for all protocols would break ARP under a strict rp_filter. ICMP errors quote payload.
  for number in 6 17 132 "$icmp"; do
    echo "7455 ipproto $number lookup $peer_table"
  done
}

add_rules() {
  local errors sources address
  errors=$(print_rules | sed "s/.*/rule add pref & $protocol/" | ip "$family" -force -batch - 2>&1) || true
  if grep -Ev '^$|File exists|^Command failed' <<<"$errors" >&2; then
    exit 1
  fi
  sources=$(ip "$family" rule | sed -n 's/^7452:.from \([^ ]*\) goto 7454.*/\1/p')
  for address in $sources; do
    [[ $address == "$own" || $address == 0.0.0.0 ]] || ip "$family" rule del pref 7452 from "$address"
  done
}

# ip fails for a table that has never had a route, and for a family that is turned off.
list_routes() {
  ip "$1" route show table "$2" 2>/dev/null || true
}

# The unreachable route takes over if the interface vanishes. It is added last and removed first,
# so that no connection meets it during a switch.
print_route_changes() {
  local address
  echo "route replace default dev $device table $probe_table $protocol"
  for address in "${!peers[@]}"; do
    [[ $stage != accept ]] || break
    echo "route replace $address dev $device src $own table $peer_table metric 1 $protocol"
    echo "route replace unreachable $address table $peer_table metric 2 $protocol"
  done
  list_routes "$family" "$peer_table" | sed -n 's/^unreachable //p' | print_route_removals 2
  list_routes "$family" "$peer_table" | sed '/^unreachable /d' | print_route_removals 1
}

print_route_removals() {
  local metric=$1 address
  while read -r address _; do
    if [[ $stage == accept || -z ${peers[$address]:-} ]]; then
      echo "route del $address table $peer_table metric $metric"
    fi
  done
}

# Masquerading could choose another interface's address, which the peer would not accept.
# These chains turn on connection tracking, so only machines with containers get them.
print_container_chains() {
  echo "chain answers {
    type filter hook prerouting priority -152
    ct status dnat ct direction reply $ip daddr @peers-$ip ct original $ip daddr != $own meta mark set mark | $outside_mark
  }
  chain source {
    type nat hook postrouting priority 99
    oifname $device $ip saddr != $own snat $ip to $own
  }"
}

# Linux forgets a masqueraded connection when its packets take another interface. The container's
# next packet restores it, but one from the server would be refused. These chains lead it to the container.
print_connection_rescue() {
  echo "map clients-$ip {
    type inet_service . inet_service : $address_type
    flags dynamic, timeout; timeout 1m; size 65535
  }
  chain remember {
    type filter hook forward priority 10
    oifname $device ct status snat update @clients-$ip { tcp dport . tcp sport : $ip saddr }
  }
  chain rescue {
    type nat hook prerouting priority -101
    $ip saddr @peers-$ip tcp flags & (syn | ack) == ack dnat $ip to tcp sport . tcp dport map @clients-$ip
  }"
}

# A peer with an address of the other family has no tunnel, so it is cut off.
print_clear_text_chains() {
  local outside='{ 22, 7450-7452 }' payload='meta l4proto { 6, 17, 132 }'
  echo "chain clear {
    udp dport $port accept
    tcp dport $outside accept
    tcp sport $outside tcp flags & (syn | ack) != syn accept
    counter drop
  }
  chain incoming {
    type filter hook prerouting priority -151
    iif != lo iifname != $device $ip saddr @peers-$ip $ip daddr $own $payload goto clear
  }
  chain outgoing {
    type filter hook postrouting priority 110
    oifname { lo, $device } accept
    $ip daddr @peers-$ip $ip saddr $own $payload goto clear
    $ip daddr @peers-$ip tcp flags & (syn | ack) == syn goto clear
    $other_ip daddr @peers-$other_ip $payload goto clear
  }"
}

print_peer_set() {
  local header=$1 IFS=,
  shift
  echo "add set inet muster-tunnel peers-$header { typeof $header daddr; }"
  echo "flush set inet muster-tunnel peers-$header"
  (($# == 0)) || echo "add element inet muster-tunnel peers-$header { $* }"
}

# Flushing the table, unlike deleting it, keeps the map of the containers' connections.
print_filter() {
  echo "add $filter_table; flush $filter_table"
  print_peer_set "$ip" "${!peers[@]}"
  print_peer_set "$other_ip" "${other_family[@]}"
  echo "$filter_table {"
  if [[ $containers == containers ]]; then
    print_container_chains
    print_connection_rescue
  fi
  [[ $stage != require ]] || print_clear_text_chains
  echo '}'
}

read_peers() {
  local address key
  while read -r address key; do
    if [[ $address == *:* && $family == -6 || $address != *:* && $family == -4 ]]; then
      peers[$address]=$key
    else
      other_family+=("$address")
    fi
  done
}

# The functions above read these variables. The filter comes first, so that a failure leaks nothing.
apply() {
  local stage=$1 own=$2 key_file=$3 containers=$4
  local family=-4 ip=ip other_ip=ip6 address_type=ipv4_addr icmp=1
  local other_family=() private_key changes
  local -A peers=()
  if [[ $own == *:* ]]; then
    family=-6 ip=ip6 other_ip=ip address_type=ipv6_addr icmp=58
  fi
  read_peers
  if has nft; then
    print_filter | nft -f -
  fi
  check_programs
  private_key=$(<"$key_file")
  configure_device
  add_rules
  changes=$(print_route_changes)
  ip "$family" -force -batch - <<<"$changes"
  describe
}

describe() {
  local family field name mtu
  while read -r _ name _ _ mtu _; do
    if ((mtu < 1340)); then echo "$name mtu $mtu"; fi
  done < <(ip -o link)
  for family in -4 -6; do
    ip "$family" rule || true
    list_routes "$family" "$peer_table"
    list_routes "$family" "$probe_table"
  done
  ip -4 address show dev "$device" || true
  for field in public-key listen-port allowed-ips; do
    wg show "$device" "$field" | sort || true
  done
  nft --stateless --terse "list $filter_table" || true
  nft list set inet muster-tunnel peers-ip || true
  nft list set inet muster-tunnel peers-ip6 || true
} 2>/dev/null

remove() {
  local family rules
  # A machine that cannot list the table has not been able to load it either.
  if nft "list $filter_table" &>/dev/null; then
    nft "delete $filter_table"
  fi
  has ip || return 0
  for family in -4 -6; do
    rules=$(ip "$family" -details rule 2>/dev/null) || continue
    # The routes go first, because ssh and etcd would take them without their exceptions.
    ip "$family" route flush table "$peer_table" 2>/dev/null || true
    sed -n "s/^\(745[0-9]\):.* proto kernel.*/rule del pref \1 $protocol/p" <<<"$rules" |
      ip "$family" -batch -
  done
  systemctl stop "$service" 2>/dev/null || true
  if has_device; then
    ip link del "$device"
  fi
}

step=$1
shift
case $step in
  check) check ;;
  apply) apply "$@" ;;
  describe) describe ;;
  remove) remove ;;
  *) fail "unknown step: $step" ;;
esac
