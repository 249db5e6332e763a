# Prepares a machine's disk before its first boot. It is an overlay over this system's files, or
# over a Debian root.
# shellcheck shell=bash

# hide PATH…: hides paths of the lower file system, before the overlay is mounted. For an overlay, a
# character device 0/0 means "removed".
hide() {
  local path
  for path in "$@"; do
    [[ -e $SYSTEM_ROOT$path || -L $SYSTEM_ROOT$path ]] || continue
    [[ -d $M/upper${path%/*} ]] || mkdir -p "$M/upper${path%/*}"
    mknod "$M/upper$path" c 0 0
  done
}

# Hides the host's own configuration and state, and the files of its users. Without
# /etc/systemd/system, only the units that systemd enables by default are enabled.
hide_host() {
  hide /etc/systemd/system /etc/systemd/network /etc/rc?.d /etc/fstab /etc/crypttab \
    /etc/machine-id /etc/hostname /etc/hosts /etc/resolv.conf /etc/environment /etc/muster \
    /var/lib/dbus/machine-id /var/lib/muster /var/lib/etcd /var/log/journal /var/tmp /root /home
  # Otherwise dpkg updates the index of all man pages when it installs muster.
  hide /var/lib/man-db
}

mask() { ln -sfn /dev/null "$1/etc/systemd/system/$2"; }

# Masks units that systemd enables by default: timers and logins, which nobody needs here, and units
# that fail in a namespace or change what all machines share.
mask_needless() {
  local root=$1 unit
  for unit in "$root"/usr/lib/systemd/system/timers.target.wants/*.timer \
    "$root"/usr/lib/systemd/system/getty.target.wants/*; do
    if [[ -e $unit || -L $unit ]]; then mask "$root" "${unit##*/}"; fi
  done
  for unit in getty.target console-getty.service systemd-ask-password-wall.path \
    systemd-modules-load.service systemd-sysctl.service systemd-binfmt.service \
    systemd-journald-audit.socket systemd-update-utmp.service \
    systemd-update-utmp-runlevel.service sys-kernel-debug.mount sys-kernel-tracing.mount \
    sys-kernel-config.mount sys-fs-fuse-connections.mount dev-hugepages.mount \
    proc-sys-fs-binfmt_misc.automount; do
    mask "$root" "$unit"
  done
}

# `systemctl soft-reboot` unmounts everything that conflicts with a shutdown. systemd-nspawn does
# not mount its directories again, so they must stay.
keep_binds() {
  local root=$1 path unit
  for path in /opt/muster /run/muster-api /var/lib/muster "$NODE_INSIDE" ${BINDS[@]+"${BINDS[@]}"}; do
    unit=$(systemd-escape --path --suffix=mount "$path")
    mkdir -p "$root/etc/systemd/system/$unit.d"
    printf '[Unit]\nDefaultDependencies=no\n' >"$root/etc/systemd/system/$unit.d/50-lab.conf"
  done
}

# Writes the machine's own files to its mounted overlay.
fill_machine() {
  local root=$1 i
  mkdir -p "$root/etc/systemd/system/multi-user.target.wants" \
    "$root/etc/systemd/journald.conf.d" "$root/var/lib/dbus" "$root/var/tmp" "$root/home"
  chmod 1777 "$root/var/tmp"
  mkdir -m 0700 "$root/root"
  ln -s /usr/lib/systemd/system/multi-user.target "$root/etc/systemd/system/default.target"
  mask_needless "$root"
  keep_binds "$root"
  machine_id "$I" >"$root/etc/machine-id"
  ln -s /etc/machine-id "$root/var/lib/dbus/machine-id"
  printf '%s-%d\n' "$INSIDE" "$I" >"$root/etc/hostname"
  : >"$root/etc/fstab"
  {
    printf '127.0.0.1 localhost\n'
    for ((i = 1; i <= COUNT; i++)); do printf '%s %s-%d\n' "$(machine_address "$i")" "$INSIDE" "$i"; done
  } >"$root/etc/hosts"
  printf '[Journal]\nStorage=volatile\nRuntimeMaxUse=64M\n' \
    >"$root/etc/systemd/journald.conf.d/50-lab.conf"
  # With hybrid cgroups there is no controller for the limit. podman's usual subnet may be the lab's.
  if system_has_podman; then
    : >"$root/etc/resolv.conf" # networks with DNS need the file
    printf '[containers]\npids_limit=0\n[network]\ndefault_subnet="172.20.0.0/16"\n' >"$root/etc/containers/containers.conf"
  fi
  if is_installed; then fill_installed "$root"; elif ((MUSTERD)); then fill_musterd "$root"; fi
}

machine_id() {
  local sum _
  read -r sum _ < <(printf 'muster lab %s machine %d' "$INSIDE" "$1" | md5sum)
  printf '%s\n' "$sum"
}

# Prints metadata for scheduling: two regions, a slow disk in every third machine, and two machines
# in each rack.
machine_metadata() {
  local region=a disk=ssd
  if ((I % 2 == 0)); then region=b; fi
  if ((I % 3 == 0)); then disk=hdd; fi
  printf '{ region: %s, disk: %s, rack: r%d }' "$region" "$disk" $(((I + 1) / 2))
}

# Prints the lines of a drop-in for the option --env.
musterd_environment() {
  local assignment
  for assignment in ${MUSTERD_ENV[@]+"${MUSTERD_ENV[@]}"}; do
    assignment=${assignment//\\/\\\\}
    assignment=${assignment//%/%%}
    printf 'Environment="%s"\n' "${assignment//\"/\\\"}"
  done
}

fill_musterd() {
  local root=$1 address endpoints exec
  address=$(machine_address "$I")
  endpoints=$(etcd_endpoints)
  mkdir -p "$root/etc/muster" "$root/usr/local/bin"
  cat >"$root/etc/muster/musterd.yaml" <<EOT
etcd: { endpoints: ["${endpoints//,/\", \"}"] }
machine: { address: $address, metadata: $(machine_metadata) }
api:
  listen:
    - unix:/run/muster/muster.sock
    - unix:/run/muster-api/muster.sock
    - tcp:$address:49153
  insecure: true
EOT
  # Uses musterd.service as shipped. Only the paths of Node.js and musterd differ.
  cp "$REPO"/packaging/{musterd.service,muster.slice} "$root/etc/systemd/system/"
  exec=$(sed -n "s|^ExecStart=node \\(.*\\)/usr/local/lib/muster/|ExecStart=$NODE_INSIDE \\1/opt/muster/|p" \
    "$root/etc/systemd/system/musterd.service")
  [[ -n $exec ]] || die 'musterd.service has no ExecStart=node … /usr/local/lib/muster/musterd.cjs'
  mkdir "$root/etc/systemd/system/musterd.service.d"
  printf '[Service]\nExecStart=\n%s\n%s\n' "$exec" "$(musterd_environment)" \
    >"$root/etc/systemd/system/musterd.service.d/50-lab.conf"
  ln -s ../musterd.service "$root/etc/systemd/system/multi-user.target.wants/musterd.service"
  local tool
  for tool in musterd musterctl; do
    printf '#!/bin/sh\nexec %s /opt/muster/%s.cjs "$@"\n' "$NODE_INSIDE" "$tool" \
      >"$root/usr/local/bin/$tool"
    chmod 0755 "$root/usr/local/bin/$tool"
  done
}
