# `scripts/lab status`, for people and programs.
# shellcheck shell=bash

verb_status() {
  [[ ${1:-} == --json || -z ${1:-} ]] || die "unknown option '$1' of status"
  if [[ ! -e $RUN/settings ]]; then
    if [[ ${1:-} == --json ]]; then
      printf '{"name":"%s","stands":false,"servers":0,"endpoints":[],"machines":[],"etcd":[]}\n' "$NAME"
    else
      say "there is no such lab; scripts/lab --name $NAME up N creates one"
    fi
    return
  fi
  settings
  if [[ ${1:-} == --json ]]; then status_json; else status_table; fi
}

is_cut() { [[ -e $RUN/$1.cut ]]; }
cable_of() { if is_cut "$1"; then echo cut; else echo in; fi; }

etcd_state() {
  STATE=off
  if LEADER=$(member_pid "$1"); then STATE=running; fi
}

status_table() {
  local i row='%-16s %-8s %-5s %-8s %s\n' cable
  lab_stands || warn 'its up is still running or has failed'
  # shellcheck disable=SC2059
  printf "$row" MACHINE STATE CABLE PID ADDRESS
  for ((i = 1; i <= COUNT; i++)); do
    machine_state "$i"
    cable=$(cable_of "m$i")
    # shellcheck disable=SC2059
    printf "$row" "$NAME-$i" "$STATE" "$cable" "${LEADER:--}" "$(machine_address "$i")"
  done
  for ((i = 1; i <= $(member_count); i++)); do
    etcd_state "$i"
    cable=$(cable_of "$(member_port "$i")")
    # shellcheck disable=SC2059
    printf "$row" "etcd $i" "$STATE" "$cable" "${LEADER:--}" "$(member_address "$i")"
  done
}

status_json() {
  local i comma='' stands=false endpoints
  endpoints=$(etcd_endpoints)
  if lab_stands; then stands=true; fi
  printf '{"name":"%s","stands":%s,"servers":%d,"endpoints":[%s],"machines":[' "$NAME" "$stands" "${SERVERS:-0}" \
    "${endpoints:+\"${endpoints//,/\",\"}\"}"
  for ((i = 1; i <= COUNT; i++)); do
    machine_state "$i"
    printf '%s{"machine":%d,"name":"%s-%d","id":"%s","address":"%s","socket":"%s",%s}' "$comma" "$i" \
      "$INSIDE" "$i" "$(machine_id "$i")" "$(machine_address "$i")" "$RUN/m$i/api/muster.sock" \
      "$(state_json "m$i")"
    comma=,
  done
  printf '],"etcd":['
  comma=''
  for ((i = 1; i <= $(member_count); i++)); do
    etcd_state "$i"
    printf '%s{"member":%d,"address":"%s",%s}' "$comma" "$i" "$(member_address "$i")" "$(state_json "$(member_port "$i")")"
    comma=,
  done
  printf ']}\n'
}

state_json() {
  local cut=false
  if is_cut "$1"; then cut=true; fi
  printf '"state":"%s","pid":%s,"cut":%s' "$STATE" "${LEADER:-null}" "$cut"
}
