# The faults of real hosting: a bad link, a partition, closed ports, little CPU and a wrong clock.
# Each lasts until it is reverted, also through reboots and power cuts of its machine.
# shellcheck shell=bash

# need_number WHAT VALUE: accepts a number that is not negative, with or without a fraction.
need_number() { [[ $2 =~ ^(0|[1-9][0-9]*)(\.[0-9]+)?$ ]] || die "$1 takes a number, not '$2'"; }

verb_link() {
  local delay=0 jitter=0 loss=0 mtu=1500 given=$(($# - 1))
  machine_number "${1:-}"
  shift
  while (($#)); do
    case $1 in
      --delay) delay=${2:-} ;;
      --jitter) jitter=${2:-} ;;
      --loss) loss=${2:-} ;;
      --mtu) mtu=${2:-} ;;
      *) die "unknown option '$1' of link (scripts/lab --help lists them)" ;;
    esac
    need_number "$1" "${2:-}"
    shift 2
  done
  if ((given)); then check_tools wirefilter:vde2; fi
  wire_remove
  # wirefilter counts the Ethernet header and two bytes of its own. LR is the way from the machine.
  if ((given)); then wire_make -d "LR$delay+$jitter" -l "LR$loss" -m $((${mtu%.*} + 16)); fi
}

# wire_make OPTION…: puts wirefilter between machine I and br0. The port moves to a bridge of its own:
#   mI - bridge wireI - tap nearI - wirefilter - tap farI - br0
wire_make() {
  in_switch ip -batch - <<EOT
link add wire$I up type bridge forward_delay 0
tuntap add near$I mode tap
tuntap add far$I mode tap
link set near$I master wire$I up
link set far$I master br0 up
EOT
  cgroup_make "wire$I"
  (
    exec </dev/null >"$M/wire.log" 2>&1
    cd /
    cgroup_enter "wire$I"
    # dpipe makes a process group of its own, and fails after setsid.
    exec nsenter --net="$RUN/switch" \
      dpipe vde_plug "tap://near$I" = wirefilter "$@" = vde_plug "tap://far$I"
  ) &
  disown
  until_true 20000 wire_is_up || die "wirefilter has not started: $(<"$M/wire.log")"
  port_move "m$I" "wire$I"
}

wire_is_up() {
  [[ $(in_switch ip link show "near$I") == *'state UP'* && $(in_switch ip link show "far$I") == *'state UP'* ]]
}

wire_remove() {
  port_is_there "wire$I" || return 0
  port_move "m$I" br0
  cgroup_remove "wire$I"
  printf 'link del %s\n' "far$I" "near$I" "wire$I" | in_switch ip -batch -
}

# switch_drop CHAIN [MATCH…]: lets the switch drop the frames of these matches of nftables, instead of
# those that CHAIN has dropped so far.
switch_drop() {
  local chain="bridge lab $1" match
  shift
  check_tools nft:nftables
  {
    printf 'add table bridge lab\n'
    printf 'add chain %s { type filter hook forward priority 0; }\n' "$chain"
    printf 'flush chain %s\n' "$chain"
    for match in "$@"; do printf 'add rule %s %s drop\n' "$chain" "$match"; done
  } | in_switch nft -f -
}

machine_mac() { port_mac "$(machine_address "$1")"; }

# machine_pair I J: checks both numbers, and sets PAIR to a name that does not depend on their order.
machine_pair() {
  machine_number "${1:-}"
  machine_number "${2:-}"
  (($1 != $2)) || die "a partition needs two machines, not $1 twice"
  PAIR=partition-$(($1 < $2 ? $1 : $2))-$(($1 < $2 ? $2 : $1))
}

verb_partition() {
  local both
  machine_pair "$@"
  both="{ $(machine_mac "$1"), $(machine_mac "$2") }"
  switch_drop "$PAIR" "ether saddr $both ether daddr $both"
}

verb_heal() {
  machine_pair "$@"
  switch_drop "$PAIR"
}

# Visitors still get through, because `net` has the address of the switch.
verb_close() {
  local from_machines
  machine_number "${1:-}"
  [[ ${2:-} =~ ^[0-9]+([-,][0-9]+)*$ ]] || die "close takes ports such as 8080,20000-29999, not '${2:-}'"
  from_machines="ether saddr != $(port_mac "$SUBNET.1") ether daddr $(machine_mac "$I")"
  switch_drop "closed-$I" "$from_machines meta l4proto { tcp, udp } th dport { $2 }"
}

verb_open() {
  machine_number "${1:-}"
  switch_drop "closed-$I"
}

verb_cpu() {
  machine_number "${1:-}"
  [[ ${2:-} =~ ^([1-9][0-9]{0,3}|max)$ ]] || die "cpu takes a percentage of one core or max, not '${2:-}'"
  printf '%s\n' "$2" >"$M/cpu"
  machine_off "$I" || cpu_limit
}

# Gives machine I what `cpu` has set. A boot needs that again, because it makes new cgroups.
cpu_limit() {
  local quota=max v1=/sys/fs/cgroup/cpu/$CGROUP/m$I
  [[ -e $M/cpu ]] || return 0
  # The quota is in µs for each period of 100 ms.
  if [[ $(<"$M/cpu") != max ]]; then quota=$(($(<"$M/cpu") * 1000)); fi
  if [[ -d $v1 ]]; then
    echo "${quota/max/-1}" >"$v1/cpu.cfs_quota_us"
  else
    echo "$quota" >"/sys/fs/cgroup/$CGROUP/m$I/cpu.max"
  fi
}

# All machines share the kernel's wall clock, so musterd gets a module that shifts its Date.
verb_clock() {
  machine_number "${1:-}"
  [[ ${2:-} =~ ^[-+]?[0-9]+$ ]] || die "clock takes whole seconds, not '${2:-}'"
  # shellcheck disable=SC2016
  verb_sh "$I" sh -ec '
    echo "$1" >/etc/lab-clock.new
    mv /etc/lab-clock.new /etc/lab-clock
    [ ! -e /etc/lab-clock.cjs ] || exit 0
    cat >/etc/lab-clock.cjs
    printf "[Service]\nEnvironment=NODE_OPTIONS=--require=/etc/lab-clock.cjs\n" \
      >/etc/systemd/system/musterd.service.d/60-clock.conf
    systemctl daemon-reload
    systemctl try-restart musterd' sh "$2" <"$REPO/scripts/lab.d/clock.cjs"
}
