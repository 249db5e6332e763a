# Root directories for machines with a certain release of Debian. debootstrap creates each once,
# below $SYSTEMS. All labs use it as the lower layer of their disks, so it must never change.
# shellcheck shell=bash

SYSTEMS=/var/cache/muster-lab
SYSTEM_NAMES=(trixie sid podman ha bare-bookworm bare-trixie)
# The system `ha` is a copy of trixie with these packages, whose dependencies debootstrap cannot resolve.
SYSTEM_HA_PACKAGES=(patroni python3-etcd postgresql keepalived restic curl iputils-arping pgbackrest
  node-pg python3-psycopg podman crun netavark)
# Roots of other recipes may belong to other checkouts. They are removed after this many unused days.
SYSTEM_UNUSED_DAYS=14

# Prints the arguments of debootstrap. The release's Node.js is for units, and muster's .deb depends
# on libatomic1 and nftables. Bare systems have neither Node.js nor etcd: they are for testing
# packages.
system_recipe() {
  if [[ $1 == ha ]]; then
    system_recipe trixie
    printf '%s\n' "${SYSTEM_HA_PACKAGES[@]}"
    return
  fi
  if [[ $1 == bare-* ]]; then
    printf '%s\n' --variant=minbase --include=systemd,systemd-sysv,dbus,libnss-systemd,libatomic1,nftables "${1#bare-}"
    return
  fi
  if [[ $1 == podman ]]; then
    printf '%s\n' --variant=minbase \
      --include=systemd,systemd-sysv,dbus,libnss-systemd,libatomic1,dbus-user-session,libpam-systemd,nodejs,iproute2,procps,ca-certificates,podman,crun,netavark,aardvark-dns,catatonit,nftables,uidmap,busybox-static,docker-registry,haproxy,rsync,restic,e2fsprogs,sqlite3,wireguard-tools,wireguard-go trixie
    return
  fi
  printf '%s\n' --variant=minbase \
    --include=systemd,systemd-sysv,dbus,libnss-systemd,libatomic1,libpam-systemd,nodejs,etcd-server,iproute2,procps,ca-certificates,haproxy,pebble,nftables,rsync,wireguard-tools,wireguard-go "$1"
}

# Prints the directory of a root. Its name depends on the recipe.
system_root() {
  local sum _
  read -r sum _ < <(system_recipe "$1" | cksum)
  printf '%s/%s-%s' "$SYSTEMS" "$1" "$sum"
}

system_is_known() {
  [[ " ${SYSTEM_NAMES[*]} " == *" $1 "* ]] ||
    die "unknown system '$1' (there are: ${SYSTEM_NAMES[*]})"
}

system_title() { if [[ -n $1 ]]; then printf '%s' "$1"; else printf "this system's own files"; fi; }
system_has_podman() { [[ -n $SYSTEM && -x $SYSTEM_ROOT/usr/bin/podman ]]; }
system_is_made() { system_is_known "$1" && [[ -d $(system_root "$1") ]]; }

# Creates the root of system $1 if there is none. If another process is already doing this, waits
# for it.
system_make() {
  local root
  root=$(system_root "$1")
  if ! system_is_made "$1"; then
    mkdir -p "$SYSTEMS"
    (
      exec 8>"$SYSTEMS/$1.lock"
      if ! flock -n 8; then
        say "another process is creating the root of $1; waiting for it"
        flock 8
      fi
      if [[ -d $root ]]; then exit; fi
      find "$SYSTEMS" -mindepth 1 -maxdepth 1 -type d \( -name "$1.draft" -o -name "$1-*" -mtime "+$SYSTEM_UNUSED_DAYS" \) \
        -exec rm -rf --one-file-system {} +
      if [[ $1 == ha ]]; then system_make_ha "$root"; else system_debootstrap "$1" "$root"; fi
    )
  fi
  touch "$root"
}

# Called with the lock. The root gets its final name only when it is complete.
system_debootstrap() {
  local t0 mirror draft=$SYSTEMS/$1.draft log=$SYSTEMS/$1.log
  local -a recipe
  t0=$(now_ms)
  check_tools debootstrap:debootstrap
  mirror=$(debian_mirror) || exit
  # Without the keys, debootstrap would only warn, and install packages that nobody has verified.
  [[ -e $DEBIAN_KEYS ]] || die "cannot create the root of $1: install the package debian-archive-keyring"
  mapfile -t recipe < <(system_recipe "$1")
  say "creating the root of $1 with debootstrap (once, 1 to 3 minutes)"
  # dpkg does not have to sync its files, because an incomplete root is thrown away.
  mkdir -p "$draft/etc/dpkg/dpkg.cfg.d"
  echo force-unsafe-io >"$draft/etc/dpkg/dpkg.cfg.d/unsafe-io"
  # debootstrap's mounts end with this namespace, even if it fails.
  if ! unshare --mount --propagation private \
    env "http_proxy=$(debian_proxy)" debootstrap "${recipe[@]}" "$draft" "$mirror" >"$log" 2>&1 </dev/null; then
    tail -n 15 "$log" >&2
    die "cannot create the root of $1: $(sed -n 's/^E: //p' "$log" | tail -n 1) (full log: $log)"
  fi
  rm -rf "$draft"/var/cache/apt/archives/*.deb "$draft"/var/lib/apt/lists/*
  rm -f "$draft/etc/systemd/system/multi-user.target.wants/haproxy.service"
  mv "$draft" "$2"
  say "the root of $1 is ready after $(seconds_since "$t0")"
}

# Called with the lock, like system_debootstrap.
system_make_ha() {
  local draft=$SYSTEMS/ha.draft log=$SYSTEMS/ha.log
  system_make trixie
  say 'creating the root of ha from that of trixie (once, about a minute)'
  cp -a "$(system_root trixie)" "$draft"
  printf '#!/bin/sh\nexit 101\n' | install /dev/stdin "$draft/usr/sbin/policy-rc.d"
  # shellcheck disable=SC2016
  if ! unshare --mount --pid --fork --root="$draft" env -i PATH=/usr/sbin:/usr/bin "http_proxy=$(debian_proxy)" \
    DEBIAN_FRONTEND=noninteractive sh -ec 'mount -t proc proc /proc
      apt-get --error-on=any update; apt-get install -y --no-install-recommends "$@"; apt-get clean' \
    - "${SYSTEM_HA_PACKAGES[@]}" >"$log" 2>&1 </dev/null; then
    tail -n 15 "$log" >&2
    die "cannot create the root of ha (full log: $log)"
  fi
  rm -rf "$draft"/{usr/sbin/policy-rc.d,var/lib/apt/lists/*}
  mv "$draft" "$1"
}

verb_prepare() {
  (($# == 1)) || die "prepare takes the name of a system (${SYSTEM_NAMES[*]})"
  system_is_known "$1"
  system_make "$1"
}
