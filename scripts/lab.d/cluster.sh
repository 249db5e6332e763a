# Functions of `scripts/up` and `scripts/down`: the example cluster and its units.
# shellcheck shell=bash

LAB=${LAB_NAME:-muster}
export LAB_NAME=$LAB
# These may name a real cluster, in which `up` would replace the proxy and `down` destroy all units.
unset MUSTER_ENDPOINT MUSTER_TUNNEL
# Goes before commands in messages, so that they work as printed.
SAME_LAB=''
if [[ $LAB != muster ]]; then SAME_LAB="LAB_NAME=$LAB "; fi
USER_UNIT=muster-dev
SYSTEMD_PATH=/usr/local/bin:/usr/bin:/bin
USER_STATE=${XDG_STATE_HOME:-$HOME/.local/state}/muster-dev
USER_RUNTIME=${XDG_RUNTIME_DIR:-/run/user/$EUID}/muster

say() { printf '%s\n' "$*"; }
die() { printf 'up: %s\n' "$*" >&2 && exit 1; }

# no_arguments COMMAND WHAT [ARGUMENT...]: if there is an argument, prints the usage and exits.
no_arguments() {
  local command=$1 what=$2
  shift 2
  (($#)) || return 0
  say "usage: npm run $command    $what; takes no arguments"
  if [[ $1 == --help || $1 == -h ]]; then exit; fi
  exit 2
}
ctl() { scripts/musterctl "$@"; }

lab_is_there() { [[ $(scripts/lab --name "$LAB" status --json) == *'"stands":true'* ]]; }

# shellcheck source=/dev/null
lab_has_other_system() (. scripts/lab.d/common.sh && lab_names "$LAB" && settings && [[ -n $SYSTEM ]])

lab_start() { scripts/lab --name "$LAB" up "$MACHINES" ${LAB_SYSTEM:+--system "$LAB_SYSTEM"}; }

# wait_until SECONDS WHAT CMD: waits until CMD returns 0. CMD prints the progress.
wait_until() {
  local end=$((SECONDS + $1)) seen='' last=''
  while :; do
    if seen=$("$3" 2>&1); then
      say "  $seen"
      return
    fi
    if [[ $seen != "$last" ]]; then say "  $seen"; fi
    last=$seen
    ((SECONDS < end)) || die "waited $1 s for $2; last seen: $seen"
    sleep 0.5
  done
}

machines_listed() {
  local rows
  rows=$(ctl list-machines --no-legend) || { printf '%s' "${rows:-no answer yet}" && return 1; }
  printf '%d of %d machines' "$(grep -c . <<<"$rows")" "$MACHINES"
  (($(grep -c . <<<"$rows") == MACHINES))
}

# Applies directories, and waits until their units run. --adopt takes over those that were started by hand.
apply_units() {
  say "applying $*"
  ctl apply --yes --adopt --timeout 300 "$@" ||
    die "the cluster runs, but $1 could not be applied; see ${SAME_LAB}scripts/musterctl status"
}

# A new password would restart the whole shop, so one that is set stays.
password_is_set() {
  local names
  names=$(ctl credential list --no-legend --fields=name,bytes) || return 1
  if grep -qE '^shop-db-password\s+[0-9]' <<<"$names"; then
    printf 'shop-db-password is set already'
  else
    od -An -N16 -tx1 /dev/urandom | tr -d ' \n' | ctl credential set --no-block shop-db-password
  fi
}

proxy_is_started() { ctl start --replace --no-block units/proxy/proxy.service; }

# Each proxy loads the route by itself, and the balancer takes them in turn.
shop_answers() {
  local i
  for ((i = 0; i < MACHINES; i++)); do
    curl -qfs --noproxy '*' --max-time 10 -o /dev/null -H 'Host: shop.localhost' "http://127.0.0.1:$SHOP_PORT/" ||
      { printf 'the shop does not answer yet' && return 1; }
  done
  printf 'the shop answers'
}

# Deploys the shop, and sets SHOP_PORT to its port on this system.
deploy_shop() {
  wait_until 120 'the password to be stored' password_is_set
  wait_until 120 'the proxy to be stored' proxy_is_started
  SHOP_PORT=$(scripts/lab --name "$LAB" balancer)
  apply_units units/shop
  wait_until 180 'the page of the shop' shop_answers
}

# deploy_hello [LAYER]: starts the small web server, and the container if a machine has podman.
deploy_hello() {
  apply_units units/hello "$@"
  if [[ $(ctl list-machines -o json) != *'"podman":'* ]]; then
    say 'hello@.container is left out: no machine has podman 4.4 or later (as root, LAB_SYSTEM=podman boots such machines)'
  elif ! ctl start --timeout 30 hello@1.container; then
    say "the example of a container does not run here; see ${SAME_LAB}scripts/musterctl journal hello@1"
  fi
}

show() {
  printf '\n'
  ctl list-machines
  printf '\n'
  ctl list-units
}

# hints PROJECT
hints() {
  local lab=scripts/lab
  if [[ $LAB != muster ]]; then lab+=" --name $LAB"; fi
  printf '\nWhat to try next (docs/start/getting-started.md has more):\n'
  if ((EUID == 0)); then
    cat <<EOT
  $lab kill 3
      power cut of the third machine; within 10 s its units run on the others, unless it has their data
  ${SAME_LAB}scripts/musterctl list-units
      shows where the units run now
  $lab boot 3
      the machine comes back
  $lab sh 1
      a root shell in the first machine
EOT
  fi
  cat <<EOT
  ${SAME_LAB}scripts/musterctl web
      prints a link to the web UI
  ${SAME_LAB}scripts/musterctl status $1
  ${SAME_LAB}scripts/musterctl logs $1
      the state of the project, and the logs of its units from all machines
  scripts/musterctl --help
  ${SAME_LAB}npm run down
      removes the cluster
EOT
}

user_manager() { [[ -n ${XDG_RUNTIME_DIR:-} ]] && systemctl --user show --property=Version >/dev/null 2>&1; }
user_cluster_is_there() { systemctl --user --quiet is-active "$USER_UNIT.service"; }

user_cluster_start() {
  command -v etcd >/dev/null || die 'etcd is missing; on Debian, root installs it with: apt-get install etcd-server'
  # The units have `ExecStart=node`. systemd looks for it in its own directories, not in PATH.
  PATH=$SYSTEMD_PATH command -v node >/dev/null ||
    die "systemd cannot find node for the example units: it looks in $SYSTEMD_PATH, but node is $(command -v node); create a link in /usr/local/bin"
  systemctl --user reset-failed "$USER_UNIT.service" 2>/dev/null || true
  say 'not root: starting a cluster of one machine in your systemd user manager'
  systemd-run --user --quiet --unit="$USER_UNIT" \
    --property=Type=notify --property=NotifyAccess=all \
    --setenv=PATH="$PATH" --setenv=MUSTER_MACHINE_METADATA=region=a,disk=ssd,rack=r1 --collect \
    "$(node -p process.execPath)" "$PWD/dist/musterd.cjs" --dev --user --state "$USER_STATE" ||
    die "musterd did not start; see journalctl --user -u $USER_UNIT"
}

# musterd leaves its units running when it stops, so they are destroyed first.
user_cluster_stop() {
  local units
  if user_manager && user_cluster_is_there; then
    # This fails if the project is gone already. The next lines destroy whatever is left.
    ctl destroy --yes --timeout 30 --project examples >/dev/null 2>&1 || true
    mapfile -t units < <(ctl list-unit-files --no-legend --fields=unit)
    if ((${#units[@]})); then ctl destroy "${units[@]}" >/dev/null; fi
    systemctl --user stop "$USER_UNIT.service"
    rm -rf -- "$USER_RUNTIME"
    say 'removed the cluster of this user'
  else
    say 'there was nothing to remove'
  fi
  rm -rf -- "$USER_STATE"
}
