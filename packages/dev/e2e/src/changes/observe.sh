# shellcheck shell=bash
# Uses the sockets, paths and jobs whose names begin with $1, and then prints one fact on each line.
set -u
shopt -s nullglob
prefix=$1
patterns=("$prefix*" "mnt-$prefix*")

# Prints "UNIT VALUE" for each value of the property $1 of the active units that match the other arguments.
property() {
  systemctl show -p "Id,ActiveState,$1" -- "${@:2}" | awk -v RS= -F '\n' -v key="$1=" '/ActiveState=active/ {
    for (i = 1; i <= NF; i++) if ($i ~ /^Id=/) id = substr($i, 4)
    for (i = 1; i <= NF; i++) if (index($i, key) == 1 && $i != key) print id, substr($i, length(key) + 1)
  }'
}

ask_socket() {
  # shellcheck disable=SC2016 # The variables are Perl's.
  perl -MSocket -e 'alarm 5;
    my ($port) = $ARGV[0] =~ /:(\d+)$/;
    socket(S, $port ? AF_INET : AF_UNIX, SOCK_STREAM, 0);
    connect(S, $port ? pack_sockaddr_in($port, INADDR_LOOPBACK) : pack_sockaddr_un($ARGV[0])) or die "$!\n";
    print scalar <S>' "$1" 2>&1
}

trigger() {
  local unit value jobs
  rm -f /run/effects/"$prefix"*.ran
  while read -r unit value _; do
    echo "$unit answers at $value: $(ask_socket "$value")"
  done < <(property Listen "$prefix*.socket")
  while read -r unit value _; do
    echo "$unit watches $value"
    echo >>"$value"
  done < <(property Paths "$prefix*.path")
  mapfile -t jobs < <(property Unit "$prefix*.timer" | cut -d ' ' -f 2)
  if ((${#jobs[@]} > 0)); then timeout 20 systemctl start -- "${jobs[@]}" 2>/dev/null; fi
  for _ in {1..100}; do
    [[ -n $(systemctl list-jobs --no-legend -- "${patterns[@]}") ]] || return 0
    sleep 0.1
  done
  echo 'systemd still has jobs'
}

# The loop uses only builtins, because a folder may have many processes.
print_processes() {
  local unit pid words variables line
  while read -r unit pid; do
    ((pid > 0)) || continue
    mapfile -d '' words <"/proc/$pid/cmdline"
    mapfile -d '' variables <"/proc/$pid/environ"
    for line in "${variables[@]}"; do
      if [[ $line == VERSION=* ]]; then words+=("$line"); fi
    done
    cd -P "/proc/$pid/cwd" && echo "$unit runs ${words[*]} in $PWD"
    cd / || return
    while read -r line; do
      if [[ $line == 0::* ]]; then echo "$unit is in the cgroup ${line#0::}"; fi
    done <"/proc/$pid/cgroup"
  done < <(property MainPID "$prefix*.service")
}

print_effects() {
  systemctl list-units --state=active,activating,deactivating --plain --no-legend --full -- "${patterns[@]}" |
    awk '{ print $1, "is", $3 }'
  property TimersCalendar "$prefix*.timer" | sed 's/ ; next_elapse.*/ }/'
  property TasksMax "$prefix*.slice" | sed 's/ / has TasksMax=/'
  awk -v path="/mnt/$prefix" 'index($2, path) == 1 { print $2, "is mounted with", $4 }' /proc/mounts
  grep -rH -D skip '' /run/effects/"$prefix"* /run/"$prefix"* /dev/null
}

trigger
print_processes
print_effects
