# What test files need, and how to get it. docs/internals/testing.md lists the needs.
# shellcheck shell=bash

# header_of FILE KEY [DEFAULT]: prints the value of the comment `// KEY: VALUE` in the first five lines.
header_of() {
  local -a lines
  local line
  mapfile -t -n 5 lines <"$1"
  for line in "${lines[@]}"; do
    if [[ $line == "// $2: "* ]]; then echo "${line#*: }" && return; fi
  done
  echo "${3:-}"
}

# Prints the needs of a test file: the lab for lab tests, and what its line `// needs: …` names.
needs_of() {
  if [[ $1 == *.lab.test.ts ]]; then echo lab; fi
  header_of "$1" needs
}

# Prints the programs behind a need, as PROGRAM:PACKAGE for scripts/setup.
programs_of() {
  case $1 in
    lab)
      echo systemctl:systemd systemd-nspawn:systemd-container dbus-daemon:dbus ip:iproute2 etcd:etcd-server \
        "/usr/lib/$(uname -m)-linux-gnu/libnss_systemd.so.2:libnss-systemd"
      ;;
    systemd) echo systemctl:systemd dbus-daemon:dbus ;;
    etcd) echo etcd:etcd-server ;;
    etcdctl) echo etcdctl:etcd-client ;;
    sshd) echo sshd:openssh-server ssh:openssh-client ;;
    rclone) echo ssh-keygen:openssh-client ;;
    pebble) echo pebble-challtestsrv:pebble ;;
    postgresql) echo pg_ctlcluster:postgresql ;;
    redis) echo redis-cli:redis-tools ;;
    apt) echo apt-get:apt dpkg-deb:dpkg ;;
    ext4) echo mkfs.ext4:e2fsprogs ;;
    libdeflate) echo libdeflate-gzip:libdeflate-tools ;;
    nft) echo nft:nftables ;;
    wirefilter) echo wirefilter:vde2 ;;
    promtool) echo promtool:prometheus ;;
    go) echo go:golang-go ;;
    python-venv) echo /usr/share/doc/python3-venv:python3-venv ;;
    age | caddy | catatonit | chromium | curl | fish | git | haproxy | jq | lego | nginx | restic | rsync | strace | tmux | zsh) echo "$1:$1" ;;
    man) echo lowdown:lowdown man:man-db ;;
    packaged-etcd) echo curl:curl ar:binutils xz:xz-utils ;;
    deb | release:*) echo curl:curl ar:binutils xz:xz-utils lowdown:lowdown ;;
    root:*) echo debootstrap:debootstrap ;;
    unshare | commit:*) ;;
    *) die "a test file has the unknown need '$1'; scripts/test.d/needs.sh lists the known ones" ;;
  esac
}

# Fails with the reason if no installation can meet the need here.
check_possible() {
  case $1 in
    lab) scripts/lab --name "test-$$" check --kernel ;;
    unshare) unshare --map-root-user --mount true 2>/dev/null || die 'unshare cannot make a user namespace' ;;
    packaged-etcd | deb) [[ $(uname -m) == x86_64 ]] || die 'the packages can be built only on x64' ;;
    release:* | commit:*) scripts/build-release --check "${1#*:}" ;;
  esac
}

# Debian's rclone is too old to serve S3, so conda-forge's is used in its place.
provide_rclone() {
  local prefix=/var/cache/muster-lab/rclone
  [[ ! -x $prefix/bin/rclone && $(rclone serve s3 --help 2>&1) != *--auth-key* ]] || return 0
  command -v micromamba >/dev/null || die 'install rclone 1.68 or later, or micromamba, which gets it'
  micromamba create -qy -p "$prefix" --override-channels -c conda-forge 'rclone>=1.68'
}

# Makes what takes too long for a test. Fails with the reason if the need is not met.
provide() {
  local pair
  for pair in $(programs_of "$1"); do
    # Other distributions keep libraries elsewhere, so only programs are looked for.
    [[ $pair == /* ]] || command -v "${pair%%:*}" >/dev/null || die "${pair%%:*} is not installed"
  done
  case $1 in
    rclone) provide_rclone ;;
    root:*) scripts/lab --name "test-$$" prepare "${1#*:}" ;;
    packaged-etcd) scripts/package --etcd >/dev/null ;;
    deb) scripts/lab --name "test-$$" package >/dev/null ;;
    commit:*) scripts/build-release "${1#*:}" >/dev/null ;;
    release:*) scripts/build-release --deb "${1#*:}" >/dev/null ;;
  esac
}

# leave_out_unless CMD: runs CMD with each need of FILES, all at once. The files for whose need it
# fails are moved to LEFT_OUT, with the last line of its output.
leave_out_unless() {
  local need file why
  local -A pids=() reasons=()
  local -a kept=()
  for need in $(all_needs); do
    ("$1" "$need" 2>&1 | tee "$WORK/$need" | if [[ $1 == provide ]]; then cat; else cat >/dev/null; fi) &
    pids[$need]=$!
  done
  for need in "${!pids[@]}"; do
    wait "${pids[$need]}" || reasons[$need]=$(sed -n '$s/^[^:]*: //p' "$WORK/$need")
  done
  for file in "${FILES[@]}"; do
    why=''
    for need in ${NEEDS[$file]}; do
      if [[ -v reasons[$need] ]]; then why+="${why:+; }${reasons[$need]:-$need is missing}"; fi
    done
    if [[ -z $why ]]; then kept+=("$file"); else LEFT_OUT+=("$file: $why"); fi
  done
  FILES=("${kept[@]}")
}

all_needs() {
  local file
  for file in "${FILES[@]}"; do printf '%s\n' "${NEEDS[$file]}"; done | tr -s ' \n' '\n' | sort -u
}
