# The members of the lab's etcd. Each is a process in a network namespace of its own, or in the
# shape "installed" a service of a server.
# shellcheck shell=bash

member_count() { printf '%d' $((ETCD_COUNT + ${SERVERS:-0})); }
member_address() { if is_installed; then machine_address "$1"; else etcd_address "$1"; fi; }
member_url() { if is_installed; then printf 'https://%s:7451' "$(member_address "$1")"; else printf 'http://%s:2379' "$(member_address "$1")"; fi; }
member_pid() { if is_installed; then installed_etcd_pid "$1"; else recorded_pid "$RUN/etcd$1.pid"; fi; }
# Prints the port of the switch that the member is behind.
member_port() { if is_installed; then printf 'm%d' "$1"; else printf 'etcd%d' "$1"; fi; }

etcd_endpoints() {
  local k list=()
  for ((k = 1; k <= $(member_count); k++)); do list+=("$(member_url "$k")"); done
  local IFS=,
  printf '%s' "${list[*]}"
}

# Checks that $1 is a member of this lab's etcd. Sets K to its number.
etcd_number() {
  settings
  if ! [[ ${1:-} =~ ^[1-9]$ ]] || (($1 > $(member_count))); then
    die "no etcd member '${1:-}': this lab has $(member_count)"
  fi
  K=$1
}

etcd_start() {
  local k=$1 address peers=() j
  address=$(etcd_address "$k")
  for ((j = 1; j <= ETCD_COUNT; j++)); do peers+=("etcd$j=http://$(etcd_address "$j"):2380"); done
  [[ -d $DATA/etcd$k ]] || mkdir -m 0700 "$DATA/etcd$k"
  cgroup_make "etcd$k"
  port_make "$RUN/etcd$k.net" "etcd$k" "$address"
  (
    exec 9>&- </dev/null >>"$RUN/etcd$k.log" 2>&1
    cgroup_enter "etcd$k"
    cd /
    exec env -i PATH="$PATH" setsid nsenter --net="$RUN/etcd$k.net" \
      etcd --name "etcd$k" --data-dir "$DATA/etcd$k" --logger zap --log-level warn \
      --listen-client-urls "http://$address:2379,http://127.0.0.1:2379" \
      --advertise-client-urls "http://$address:2379" \
      --listen-peer-urls "http://$address:2380" \
      --initial-advertise-peer-urls "http://$address:2380" \
      --initial-cluster "$(IFS=, && printf '%s' "${peers[*]}")" \
      --initial-cluster-token "$NAME" --initial-cluster-state new
  ) &
  proc_record $! >"$RUN/etcd$k.pid" || true
  disown # the shell must not report its end
}

# Whether member K reports that it is healthy. It does so only if etcd has a quorum.
etcd_healthy() {
  local answer
  # shellcheck disable=SC2016
  answer=$(in_switch timeout 2 bash -c 'exec 3<>"/dev/tcp/$0/2379" &&
    printf "GET /health HTTP/1.0\r\n\r\n" >&3 && cat <&3' "$(etcd_address "$1")" 2>/dev/null) || return 1
  [[ $answer == *'"health":"true"'* ]]
}

# etcd_signal K SIGNAL: sends a signal that ends the member, and waits for its end.
etcd_signal() {
  local pid
  pid=$(recorded_pid "$RUN/etcd$1.pid") || return 0
  kill "-$2" "$pid"
  until_true 30000 etcd_off "$1" || die "waited 30 s for etcd $1 to end after $2"
}

# etcd_tell K SIGNAL: sends a signal and does not wait.
etcd_tell() {
  local pid
  pid=$(member_pid "$1") || die "etcd $1 is off (scripts/lab --name $NAME etcd start $1)"
  kill "-$2" "$pid"
}
etcd_off() { ! recorded_pid "$RUN/etcd$1.pid" >/dev/null; }

verb_etcd() {
  local what=${1:-}
  etcd_number "${2:-}"
  if is_installed; then installed_etcd "$what" "$K"; fi
  case $what in
    kill) etcd_signal "$K" KILL ;;
    stop) etcd_signal "$K" TERM ;;
    start)
      etcd_off "$K" || { say "etcd $K runs already" && return; }
      etcd_start "$K"
      ;;
    hang) etcd_tell "$K" STOP ;;
    resume) etcd_tell "$K" CONT ;;
    cut) port_cut "etcd$K" "${3:-}" ;;
    mend) port_mend "etcd$K" ;;
    *) die "unknown: etcd '$what' (kill, stop, start, hang, resume, cut or mend)" ;;
  esac
}

verb_etcdctl() {
  local tls
  etcd_number "${1:-}"
  is_installed || verb_net etcdctl --endpoints="$(member_url "$K")" "${@:2}"
  tls=$DATA/m$K/tls
  # The server's firewall may close etcd's port to the lab's own network.
  in_port "m$K" etcdctl --endpoints="$(member_url "$K")" \
    --cacert="$tls/etcd-ca.pem" --cert="$tls/etcd-cert.pem" --key="$tls/key.pem" "${@:2}"
}

verb_endpoints() {
  settings
  etcd_endpoints
  echo
}
