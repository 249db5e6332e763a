# Checks what a lab needs before anything is created, and says in one sentence what is missing.
# shellcheck shell=bash

check_tools() {
  local pair missing=()
  for pair in systemd-nspawn:systemd-container dbus-daemon:dbus ip:iproute2 "$@"; do
    command -v "${pair%%:*}" >/dev/null || missing+=("$pair")
  done
  ((${#missing[@]} == 0)) ||
    die "these programs are missing: ${missing[*]%%:*} (on Debian: apt-get install ${missing[*]##*:})"
}

check_kernel() {
  local h why scratch
  unshare -m -n true 2>/dev/null ||
    die 'root may not create mount and network namespaces here; use a privileged container or a real machine'
  [[ -n $(cgroup_hierarchies) ]] || die 'no cgroup hierarchy is mounted below /sys/fs/cgroup'
  while read -r h; do
    [[ -w $h && -w $h/cgroup.procs ]] || die "the cgroup hierarchy $h is read-only here"
  done < <(cgroup_hierarchies)
  scratch=$(mktemp -d /tmp/muster-lab.XXXXXX)
  # shellcheck disable=SC2016
  if ! why=$(unshare -m --propagation private sh -ec '
    mount -t tmpfs tmpfs "$1"
    mkdir "$1/up" "$1/work" "$1/root"
    mount -t overlay overlay -o "lowerdir=/,upperdir=$1/up,workdir=$1/work" "$1/root"
    ' sh "$scratch" 2>&1); then
    rmdir "$scratch"
    die "cannot mount an overlay over /, whose file system is $(stat -f -c %T /): ${why//$'\n'/; }"
  fi
  rmdir "$scratch"
}

# Prints the real path of the running Node.js.
check_node() {
  local node
  node=$(command -v node) || die 'node is not in PATH; Node.js 26 or newer is needed'
  node=$(node -p process.execPath)
  printf '%s' "$node"
}
