# The lab's cgroups, in every mounted hierarchy: v1, hybrid or unified.
# shellcheck shell=bash
# The lab kills only processes in these cgroups, so it cannot harm others.

# Prints the mount points of all cgroup hierarchies, one a line.
cgroup_hierarchies() {
  sed -nE 's|^([^ ]+ ){4}(/sys/fs/cgroup(/[^ ]+)?) .* - cgroup2? .*|\2|p' /proc/self/mountinfo
}

# cgroup_make PATH: creates the lab's cgroup PATH in all hierarchies. '' is the top one.
cgroup_make() {
  local h dir
  while read -r h; do
    for dir in "$h/$CGROUP" "$h/$CGROUP${1:+/$1}"; do
      [[ -d $dir ]] || mkdir "$dir"
      cgroup_open "$dir"
    done
  done < <(cgroup_hierarchies)
}

# Makes a new cgroup usable. cpusets of v1 start empty, and controllers of v2 have to be enabled in
# the parent.
cgroup_open() {
  local parent=${1%/*} file controller
  for file in cpuset.cpus cpuset.mems; do
    if [[ -e $1/$file && -e $1/tasks && -z $(<"$1/$file") ]]; then
      printf '%s' "$(<"$parent/$file")" >"$1/$file"
    fi
  done
  # In a hybrid tree, the controllers belong to v1. Only the unified tree needs this.
  [[ -e /sys/fs/cgroup/cgroup.subtree_control ]] || return 0
  # The kernel refuses this if the parent has processes, as the root of a container has. The cgroup
  # then has no controllers.
  for controller in cpu memory pids io; do
    { printf '+%s' "$controller" >"$parent/cgroup.subtree_control"; } 2>/dev/null || true
  done
}

# Moves the calling shell into the lab's cgroup PATH. '0' means the process that writes.
cgroup_enter() {
  local h
  while read -r h; do
    echo 0 >"$h/$CGROUP/$1/cgroup.procs"
  done < <(cgroup_hierarchies)
}

# Moves the calling shell into a cgroup of machine I, next to its services.
cgroup_enter_machine() {
  local top
  for top in /sys/fs/cgroup{,/*}"/$CGROUP/m$1"; do
    [[ -d $top ]] || continue
    # With cgroups v2, systemd-nspawn puts the machine's own tree below `payload`.
    if [[ -d $top/payload ]]; then top+=/payload; fi
    [[ -d $top/lab-sh ]] || mkdir -p "$top/lab-sh"
    cgroup_open "$top/lab-sh"
    echo 0 >"$top/lab-sh/cgroup.procs"
  done
}

# Prints the pids in the lab's cgroup PATH and below.
cgroup_pids() {
  local h
  while read -r h; do
    [[ -d $h/$CGROUP${1:+/$1} ]] || continue
    find "$h/$CGROUP${1:+/$1}" -name cgroup.procs -exec cat {} + 2>/dev/null || true
  done < <(cgroup_hierarchies) | sort -un
}

# Sends SIGKILL to all processes in PATH until there are none.
cgroup_kill() {
  local -a pids
  local end=$(($(now_ms) + 20000))
  while :; do
    mapfile -t pids < <(cgroup_pids "${1:-}")
    ((${#pids[@]})) || return 0
    (($(now_ms) < end)) || die "these processes did not die within 20 s of SIGKILL: ${pids[*]}"
    kill -KILL "${pids[@]}" 2>/dev/null || true
    sleep 0.02
  done
}

# Removes the empty cgroups of PATH. Returns 1 if some are left.
cgroup_gone() {
  local h left=0
  while read -r h; do
    [[ -d $h/$CGROUP${1:+/$1} ]] || continue
    find "$h/$CGROUP${1:+/$1}" -depth -type d -exec rmdir {} + 2>/dev/null || true
    if [[ -d $h/$CGROUP${1:+/$1} ]]; then left=1; fi
  done < <(cgroup_hierarchies)
  return "$left"
}

# Kills the processes in PATH and removes the cgroup from every hierarchy.
cgroup_remove() {
  cgroup_kill "${1:-}"
  until_true 10000 cgroup_gone "${1:-}" || die "could not remove the cgroups $CGROUP${1:+/$1}"
}
