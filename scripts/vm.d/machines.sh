# Boots the virtual machines on a bridge in a network namespace that has no route out, and reaches them.
# shellcheck shell=bash

NETWORK=muster-vm
MACHINES=(1 2)

address_of() { printf '10.77.0.1%s' "$1"; }
mac_of() { printf '52:54:00:77:00:0%s' "$1"; }
has_worker() { [[ -e $DIR/m2.qcow2 ]]; }
net() { ip netns exec "$NETWORK" "$@"; }

# on N [SSH ARGUMENT…]: all commands share one connection, because a login takes seconds.
on() {
  local n=$1
  shift
  net ssh -F none -i "$DIR/key" -o BatchMode=yes -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null \
    -o LogLevel=ERROR -o ConnectTimeout=30 -o ServerAliveInterval=10 -o ServerAliveCountMax=30 \
    -o StreamLocalBindUnlink=yes -o ControlMaster=auto -o ControlPath="$DIR/m$n.ssh" -o ControlPersist=30m \
    "root@$(address_of "$n")" "$@"
}

# An emulated musterctl is slow to start. This one runs outside, and reaches m1's socket through ssh.
ctl() {
  on 1 -n -L "$DIR/m1.api:/run/muster/muster.sock" true
  net "$DIR/package/usr/bin/musterctl" --endpoint "unix:$DIR/m1.api" "$@"
}

# monitor N COMMAND: gives the command to the machine's qemu.
monitor() { echo "$2" | socat - "UNIX-CONNECT:$DIR/m$1.monitor" >/dev/null; }

prepare_qemu() {
  [[ $(uname -m) == x86_64 ]] || die 'the image is for x86-64 only'
  "$REPO/scripts/setup" qemu-img:qemu-utils socat:socat curl:curl sfdisk:fdisk mkfs.ext4:e2fsprogs ip:iproute2 ssh:openssh-client
  mkdir -p "$DIR"
  make_qemu
}

prepare_image() {
  prepare_qemu
  make_image trixie "$DIR/base.raw" add_podman
}

add_podman() { inside "$1" apt-get -qq install --no-install-recommends podman crun netavark catatonit; }

make_network() {
  ip netns add "$NETWORK"
  net ip link set lo up
  net ip link add br0 up type bridge
  net ip address add 10.77.0.1/24 dev br0
}

machines_up() {
  local package=${1:-} n
  [[ ! -e /run/netns/$NETWORK ]] || die "machines are up already; run 'scripts/vm down' first"
  [[ ${VM_COUNT:-2} == [12] ]] || misuse 'VM_COUNT has to be 1 or 2'
  [[ -z $package || -f $package ]] || misuse "there is no file $package"
  prepare_image
  [[ -n $package ]] || package=$("$REPO/scripts/lab" package | tail -n 1)
  MACHINES=("${MACHINES[@]:0:${VM_COUNT:-2}}")
  make_network
  say 'booting'
  for n in "${MACHINES[@]}"; do boot "$n"; done
  for n in "${MACHINES[@]}"; do wait_for 600 "ssh on m$n; see $DIR/m$n.console" on "$n" true; done
  install_cluster "$package"
  say "m1 is a server${MACHINES[1]:+, and m2 a worker}"
}

boot() {
  local n=$1
  net ip tuntap add "tap$n" mode tap
  net ip link set "tap$n" master br0 up
  qemu-img create -q -f qcow2 -F raw -b "$DIR/base.raw" "$DIR/m$n.qcow2"
  start_qemu "$n"
}

# start_qemu N [OPTION…]
start_qemu() {
  local n=$1 qemu=$DIR/qemu/usr libraries=$DIR/qemu/usr/lib/x86_64-linux-gnu
  shift
  net "$libraries/ld-linux-x86-64.so.2" --library-path "$libraries" "$qemu/bin/qemu-system-x86_64" \
    -L "$qemu/share/qemu" -L "$qemu/share/seabios" -accel "${VM_ACCEL:-tcg}" -smp 1 -m "${VM_MEMORY:-640}" \
    -nodefaults -display none -device virtio-rng-pci \
    -smbios "type=11,value=io.systemd.credential:system.hostname=m$n" \
    -drive "file=$DIR/m$n.qcow2,if=virtio" \
    -netdev "tap,id=lan,ifname=tap$n,script=no,downscript=no" \
    -device "virtio-net-pci,netdev=lan,mac=$(mac_of "$n"),romfile=" \
    -chardev "file,id=console,path=$DIR/m$n.console" -serial chardev:console \
    -monitor "unix:$DIR/m$n.monitor,server,nowait" -pidfile "$DIR/m$n.pid" -daemonize "$@"
}

install_cluster() {
  local package=$1 n token jobs=()
  say "installing $package"
  dpkg-deb -x "$package" "$DIR/package"
  for n in "${MACHINES[@]}"; do
    on "$n" "set -e; cat >/root/muster.deb; SYSTEMD_LOG_LEVEL=warning dpkg -i /root/muster.deb >/dev/null; rm /root/muster.deb
      mkdir -p /etc/muster; echo 'machine: { ttl: ${VM_TTL:-8s} }' >/etc/muster/musterd.yaml" <"$package" &
    jobs+=($!)
  done
  for n in "${jobs[@]}"; do wait "$n"; done
  say 'running init and join'
  # Both can be repeated, and their waits may be too short under emulation.
  local init join
  init="musterctl init --address $(address_of 1)"
  token=$(on 1 -n "$init || $init" | grep -o 'muster1_.*' | sed -n 2p)
  # The scenarios reach units from outside, count the tables of nftables, and expect no moves.
  on 1 -n 'musterctl cluster set firewall=off && musterctl cluster set rebalance=manual' >/dev/null
  has_worker || return 0
  join="musterctl join --wait 10m $(address_of 1) $token"
  on 2 -n "$join || $join"
}

machines_down() {
  local n pid
  for n in "${MACHINES[@]}"; do
    ssh -F none -O exit -S "$DIR/m$n.ssh" "m$n" 2>/dev/null || true
    pid=$(cat "$DIR/m$n.pid" 2>/dev/null) || continue
    if grep -qsF "$DIR/m$n.qcow2" "/proc/$pid/cmdline"; then kill -KILL "$pid"; fi
  done
  [[ ! -e /run/netns/$NETWORK ]] || ip netns delete "$NETWORK"
  rm -rf "$DIR"/m[12].* "$DIR/package"
}
