# shellcheck shell=bash
# The steps of `musterctl setup` that change a host. Arguments: STEP [ARGUMENT...]
# Needs apt.sh, local-musterd.sh, receive-files.sh and restore-host.sh.
set -eo pipefail

readonly lock_file=/run/muster-setup.lock
# Holds `init ADDRESS`, `server` or `worker` while that step is unfinished. `leave` removes it.
readonly pending_file=/var/lib/muster/setup-step
# Exists from the start of an upgrade until the cluster has seen the new musterd.
readonly upgrade_file=/var/lib/muster/setup-upgrade
# Node.js runs from here, and /var/cache or /tmp may be mounted with noexec.
readonly work_directory=/usr/lib/muster-setup

# These servers are turned off if the installation brings them.
unwanted_servers=()

# Each argument has the words of one call of ufw.
run_ufw() {
  local rule words
  for rule in "$@"; do
    read -ra words <<<"$rule"
    ufw "${words[@]}"
  done
}

is_empty_or_missing() {
  [[ ! -e $1 || -z $(find -H "$1" -mindepth 1 ! -type d -print -quit) ]]
}

# A database that has data from an earlier installation may be wanted back.
note_unwanted_servers() {
  local name names=(apache2 caddy haproxy lighttpd nginx)
  if is_empty_or_missing /var/lib/postgresql && is_empty_or_missing /etc/postgresql; then
    names+=(postgresql)
  fi
  if is_empty_or_missing /var/lib/redis; then
    names+=(redis-server)
  fi
  for name in "${names[@]}"; do
    systemctl cat "$name.service" &>/dev/null || unwanted_servers+=("$name")
  done
}

# Debian starts each server that it installs. A web server would take the ports of muster's proxy,
# and clients would mistake a database for that of their project.
clean_up_installation() {
  local status=$? name
  for name in "${unwanted_servers[@]}"; do
    systemctl disable --now "$name.service" &>/dev/null || true
  done
  if ((status == 0)); then
    rm -rf "$work_directory"
  else
    # The received files stay for the next run.
    find "$work_directory" -mindepth 1 -maxdepth 1 -type d -exec rm -rf {} + 2>/dev/null || true
  fi
}

assemble_package() {
  local version=$1 mirror=$2 fallback=$3
  local source=$work_directory/source
  # assemble.sh runs Node.js, which needs this library.
  apt_install -q --mark-auto --no-upgrade -- libatomic1
  report_progress "assembling muster's package"
  mkdir "$source"
  tar -xzmf "$source.tgz" -C "$source" --no-same-owner
  bash "$source/packaging/assemble.sh" "$work_directory" "${version/'~'/-}" "$mirror" "$fallback"
}

# wireguard-tools recommends a kernel, which a host with its provider's own must not get.
# The probe cannot load the module, so it misses one that exists but does not load.
install_wireguard() {
  local packages=(wireguard-tools)
  if [[ ! -e /sys/module/wireguard ]] && ! modprobe wireguard 2>/dev/null; then
    packages+=(wireguard-go)
  fi
  apt_install -q --no-install-recommends -- "${packages[@]}"
}

begin_installation() {
  export DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1
  note_unwanted_servers
  trap clean_up_installation EXIT
  finish_interrupted_dpkg
  update_package_lists
}

install_optional_packages() {
  begin_installation
  install_available "$@"
}

# With an empty version, this installs only the Debian packages.
install_packages() {
  local version=$1 mirror=$2 fallback=$3
  local packages=("${@:4}")
  begin_installation
  apt_install -qq --simulate -- "${packages[@]}" >/dev/null
  if [[ " ${packages[*]} " == *' wireguard-tools '* ]]; then
    install_wireguard
  fi
  if [[ -n $version ]]; then
    if [[ -e $work_directory/source.tgz ]]; then
      assemble_package "$version" "$mirror" "$fallback"
    fi
    packages+=("$work_directory/muster.deb")
  fi
  apt_install -q -- "${packages[@]}"
}

own_row_in_cluster() {
  musterctl --timeout 5 list-machines --full --no-legend --fields=machine,version 2>&1 |
    grep "^$(cat /etc/machine-id)"
}

wait_for_new_musterd() {
  local version
  report_progress 'waiting for the new musterd'
  version=$(musterd --version)
  for _ in {1..120}; do
    if [[ $(own_row_in_cluster) == *[[:space:]]"${version##* }" ]] || works_without_agent; then
      return
    fi
    sleep 1
  done
  echo 'the new musterd has not come back, so no other host is upgraded: see journalctl -u musterd'
  return 1
}

upgrade() {
  if systemctl --quiet is-active musterd.service; then
    touch "$upgrade_file"
  fi
  install_packages "$@"
  if [[ -e $upgrade_file ]]; then
    wait_for_new_musterd
    rm "$upgrade_file"
  fi
}

note_pending() {
  install -d -m 0700 /var/lib/muster
  echo "$1" >"$pending_file"
  sync "$pending_file"
}

# Nobody needs the tokens that `init` prints. The step stays pending until `deploy_proxy`.
init_cluster() {
  local address=$1 output tokens token
  if grep -qs ' restore$' "$pending_file"; then
    echo 'a restore is unfinished here: run setup with --restore again'
    return 1
  fi
  end_restore
  note_pending "init $address"
  if ! output=$(musterctl init --address "$address" -o json 2>&1); then
    echo "$output"
    return 1
  fi
  mapfile -t tokens < <(grep -o 'muster1_[0-9a-f_]*' <<<"$output" | sort -u)
  for token in "${tokens[@]}"; do
    musterctl token revoke "$token" >/dev/null
  done
}

# The token is on standard input.
join_cluster() {
  local role=$1 address=$2
  end_restore
  note_pending "$role"
  musterctl join --wait 2m "$address" -
  rm "$pending_file"
}

turn_on_firewall() {
  if ! musterctl cluster set firewall=on --yes; then
    echo 'To go on without it, run "musterctl cluster set firewall=off" there.'
    return 1
  fi
}

# This is the last step of a new cluster. A proxy that exists keeps its settings, but has to run.
deploy_proxy() {
  local units
  cd /
  units=$(musterctl list-unit-files --no-legend --fields=unit)
  if grep -qx 'proxy.service *' <<<"$units"; then
    musterctl --timeout 120 start proxy.service
  else
    musterctl apply --yes --project proxy /usr/share/muster/examples/proxy
  fi
  rm "$pending_file"
}

set_certificates() {
  local authority=$1 directory=/run/muster-setup-proxy
  install -d -m 0700 "$directory"
  cd "$directory"
  musterctl cat proxy | grep -v '^Certificates=' >proxy.service
  printf '[X-Fleet]\nCertificates=%s\n' "$authority" >>proxy.service
  musterctl apply --yes --project proxy .
}

turn_off_unattended_upgrades() {
  install -m 0644 /dev/stdin /etc/apt/apt.conf.d/99muster-setup <<'END'
// muster installs the updates of this machine. Remove this file to use unattended-upgrades again.
APT::Periodic::Unattended-Upgrade "0";
END
}

run_step() {
  local step=$1
  shift
  case $step in
    ufw) run_ufw "$@" ;;
    prepare-upload) prepare_upload "$work_directory" "$@" ;;
    receive) receive_file "$work_directory/$1" "${@:2}" ;;
    install) install_packages "$@" ;;
    install-optional) install_optional_packages "$@" ;;
    upgrade) upgrade "$@" ;;
    init) init_cluster "$@" ;;
    join) join_cluster "$@" ;;
    turn-on-firewall) turn_on_firewall ;;
    deploy-proxy) deploy_proxy ;;
    set-certificates) set_certificates "$@" ;;
    hold) apt-mark hold "$@" ;;
    turn-off-unattended-upgrades) turn_off_unattended_upgrades ;;
    fetch-backup) fetch_backup "$@" ;;
    restore) restore_cluster "$@" ;;
    restore-data) musterctl data restore --yes --no-wait-for-start "$@" ;;
    end-restore) end_restore ;;
    # `start` would take a file in the home directory for the unit of that name.
    musterctl) cd / && musterctl "$@" ;;
    *)
      echo "unknown step: $step" >&2
      return 2
      ;;
  esac
}

# The second cat goes on reading when ssh is gone, so that the step gets no SIGPIPE.
forward_output() {
  cat || true
  cat >/dev/null
}

exec 9>"$lock_file"
flock 9
(run_step "$@") 9>&- 2>&1 | forward_output
