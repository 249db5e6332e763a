# shellcheck shell=bash
# Makes podman's networks behave like Docker's. The script keeps its state beside its own file.
#   reuse UNIT NETWORK…   before a start: writes the unit's last addresses to UNIT.env
#   remember UNIT         records the addresses of the unit's container
#   attach UNIT           after a start: records them, and completes the container's network
#   repair                restores the machine's rules after another program has changed them
set -euo pipefail
shopt -s inherit_errexit
PATH+=:/usr/sbin:/sbin

state=$(dirname "$0")
isolation_chain='inet netavark NETAVARK-ISOLATION-2'
published_rule='ct status dnat return'

# podman cannot reserve an address, and may never release that of a killed container. Only a trial
# shows that a start will get it. Status 127 means that everything but the command was there.
is_available() {
  local network=$1 status=0
  mkdir -p "$state/empty"
  # A service of its own keeps the expected error out of the unit's log.
  systemd-run --quiet --wait --collect --description="Trial of $network" --property=LogLevelMax=crit \
    podman run --rm --cgroups=disabled --log-driver=none --security-opt=label=disable \
    --network="$network" --rootfs "$state/empty" /none &>/dev/null || status=$?
  ((status == 127))
}

reuse() {
  local unit=$1 index=0 network addresses
  shift
  for network in "$@"; do
    addresses=$(cat "$state/$unit:$network" 2>/dev/null) || true
    if [[ -n $addresses ]] && ! is_available "$network:$addresses"; then
      echo "$addresses is not available in $network, so the container gets a new address" >&2
      addresses=
    fi
    echo "MUSTER_ADDRESSES_$index=${addresses:+,$addresses}"
    index=$((index + 1))
  done >"$state/$unit.env"
}

# Prints PID|NETWORK|GATEWAY|IPV4|IPV6 for each network of the unit's container, if that runs.
list_networks() {
  local unit=$1 id
  # shellcheck disable=SC2016 # These are variables of podman's template.
  local format='{{$pid := .State.Pid}}{{range $name, $_ := .NetworkSettings.Networks}}{{$pid}}|{{$name}}|{{.Gateway}}|{{.IPAddress}}|{{.GlobalIPv6Address}}{{println}}{{end}}'
  id=$(podman ps --quiet --filter="label=PODMAN_SYSTEMD_UNIT=$unit")
  if [[ -n $id ]]; then
    podman container inspect --format="$format" "$id"
  fi
}

remember() {
  local unit=$1 networks=$2 network ipv4 ipv6
  while IFS='|' read -r _ network _ ipv4 ipv6; do
    if [[ -n $ipv4 ]]; then
      echo "ip=$ipv4${ipv6:+,ip6=$ipv6}" >"$state/$unit:$network"
    fi
  done <<<"$networks"
}

# Forwards Docker's resolver address to podman's. That needs route_localnet, and the last chain
# keeps other containers from using this setting to reach the loopback interface.
forward_resolver() {
  local pid=$1 resolver=$2
  nsenter --target "$pid" --net nft -f - <<EOF
table ip muster-resolver {
  chain output {
    type nat hook output priority -100
    ip daddr 127.0.0.11 meta l4proto { 6, 17 } th dport 53 dnat to $resolver
  }
  chain postrouting {
    type nat hook postrouting priority 100
    ip saddr 127.0.0.0/8 ip daddr $resolver masquerade
  }
  chain prerouting {
    type filter hook prerouting priority -300
    iif != lo ip daddr 127.0.0.0/8 drop
  }
}
EOF
  nsenter --target "$pid" --net sh -c 'echo 1 >/proc/sys/net/ipv4/conf/all/route_localnet'
}

# Lets each container reach its own published ports.
enable_hairpin() {
  local port
  for port in /sys/class/net/podman*/brif/*; do
    if grep -qsx 0 "$port/hairpin_mode"; then
      # The container may have ended meanwhile.
      ip link set dev "${port##*/}" type bridge_slave hairpin on || true
    fi
  done
}

# Exempts published ports from the isolation of networks. The chain exists only once podman has
# used nftables. The file records that the rule was there, so that its absence shows a flush.
open_published_ports() {
  local rules
  [[ ! -e $state/has-rule ]] || return 0
  rules=$(nft "list chain $isolation_chain" 2>/dev/null) || return 0
  [[ $rules == *"$published_rule"* ]] || nft "insert rule $isolation_chain $published_rule"
  touch "$state/has-rule"
}

# A missing table is no sufficient sign, because the start of any container creates it again.
reload_after_flush() {
  local tables rules=
  [[ -e $state/has-rule ]] || return 0
  tables=$(nft list tables inet)
  if [[ $tables == *netavark* ]]; then
    rules=$(nft list table inet netavark)
  fi
  [[ $rules != *"$published_rule"* ]] || return 0
  echo "podman's firewall rules were removed, so its networks are reloaded"
  # A reload interrupts all containers, so one that has failed for only some is not repeated.
  { podman network reload --all >/dev/null; } 2>&1 || nft "list chain $isolation_chain" >/dev/null
  rm "$state/has-rule"
}

# Docker drops all forwarded traffic but its own. These rules come last, so that all others still
# count, and match only interfaces, so that iptables can still read the chain. With ufw, the policy
# is the administrator's choice.
pass_docker_policy() {
  local chain="$1 filter FORWARD" rules
  rules=$(nft "list chain $chain" 2>/dev/null) || return 0
  [[ $rules == *'policy drop'*DOCKER-USER* && $rules != *ufw* && $rules != *'"podman*"'* ]] || return 0
  nft -f - <<EOF
add rule $chain iifname "podman*" oifname "docker*" counter drop
add rule $chain iifname "podman*" oifname "br-*" counter drop
add rule $chain iifname "podman*" counter accept
add rule $chain oifname "podman*" counter accept
EOF
  echo "podman's networks are now exempt from Docker's policy in $chain"
}

add_machine_rules() {
  enable_hairpin
  {
    flock 9
    open_published_ports
    pass_docker_policy ip
    pass_docker_policy ip6
  } 9>"$state/lock"
}

attach() {
  local unit=$1 networks pid gateway
  networks=$(list_networks "$unit")
  remember "$unit" "$networks"
  add_machine_rules
  IFS='|' read -r pid _ gateway _ <<<"$networks"
  if [[ -n $gateway ]]; then
    forward_resolver "$pid" "$gateway"
  fi
}

repair() {
  # A machine on which muster runs no containers is left alone.
  grep -rqs '^# Generated from a Quadlet file' /run/systemd/system || return 0
  reload_after_flush
  add_machine_rules
}

case $1 in
  reuse | attach | repair) "$@" ;;
  remember) remember "$2" "$(list_networks "$2")" ;;
  *)
    echo "unknown step: $1" >&2
    exit 2
    ;;
esac
