# shellcheck shell=bash
# Ends the command that a service runs with `podman exec`. The command belongs to the container's
# cgroup, so a stop of the service would only close its input.
# The arguments are systemctl's flag for the manager, the service, and the seconds until SIGKILL.
set -uo pipefail
manager=$1 service=$2 seconds=$3

# Takes the arguments of grep for files below /proc/PID, and prints the pids of those that match.
matching_pids() {
  grep -ls "$@" | cut -d / -f 3
}

descendants() {
  local parent=$1 child
  for child in $(matching_pids -x "PPid:.$parent" /proc/[0-9]*/status); do
    echo "$child"
    descendants "$child"
  done
}

command_pids() {
  local pid
  for pid in $(matching_pids -F "/$service" /proc/[0-9]*/cgroup); do
    if grep -qsx conmon "/proc/$pid/comm"; then
      descendants "$pid"
    fi
  done
}

is_running() {
  [[ $(systemctl "$manager" show --value --property=SubState "$service") == running ]]
}

# The loop also catches a command that podman had not started yet.
is_signalled=false
while is_running && ((SECONDS <= seconds + 2)); do
  mapfile -t pids < <(command_pids)
  if ((SECONDS >= seconds)); then
    kill -KILL "${pids[@]}"
  elif ! $is_signalled && ((${#pids[@]} > 0)); then
    kill -TERM "${pids[@]}"
    # An interactive shell ignores SIGTERM.
    kill -HUP "${pids[0]}"
    is_signalled=true
  fi 2>/dev/null
  sleep 0.2
done
