# shellcheck shell=bash
# The functions with which change-host.sh calls apt.

# musterctl shows these lines as progress, and all others only if the step fails.
report_progress() {
  echo "setup: $1"
}

finish_interrupted_dpkg() {
  if [[ -n $(ls -A /var/lib/dpkg/updates) ]]; then
    dpkg --configure --force-confold -a || true
  fi
}

# On a new server, cloud-init may still hold the lock of the package lists.
update_package_lists() {
  report_progress 'updating the package lists'
  for _ in {1..12}; do
    if apt-get -qq update; then
      return
    fi
    sleep 5
  done
}

# apt waits for the lock of dpkg, but not for that of its archives, which a download holds.
# Its exit status is the same for all errors, so only the lock's path in the message tells.
apt_install() {
  local deadline=$((SECONDS + 600)) errors
  local options=(
    --yes
    --no-remove
    -o DPkg::Lock::Timeout=600
    -o APT::Cmd::Pattern-Only=true
    -o Dpkg::Options::=--force-confold
    # With a terminal, dpkg's errors would be lost among its progress, of which setup shows only the end.
    -o Dpkg::Use-Pty=0
  )
  report_progress 'running apt'
  until errors=$(apt-get "${options[@]}" install "$@" 2>&1 >&3 3>&-); do
    if [[ $errors != */archives/lock* ]] || ((SECONDS > deadline)); then
      echo "$errors" >&2
      return 1
    fi
    report_progress 'waiting for another download of apt'
    sleep 5
    report_progress 'running apt'
  done 3>&1
}

# musterctl reads this line.
report_left_out() {
  local name=$1 reason=$2
  echo "left-out=$name:$reason"
}

# Installs as many of these packages as it can, and reports the others.
#
# It fails if a source or a download fails. Without its lists apt knows no package at all, and
# leaving all of them out would give a host on which no unit starts, where a retry would have helped.
install_available() {
  local name errors available=()
  for name in "$@"; do
    if errors=$(apt_install -qq --simulate -- "${available[@]}" "$name" 2>&1 >/dev/null); then
      available+=("$name")
    else
      report_left_out "$name" "$(grep -m 1 '^E:' <<<"$errors")"
    fi
  done

  if ((${#available[@]} < $#)) && ! apt-get -qq -o APT::Update::Error-Mode=any update; then
    echo 'apt cannot read all its sources: repair or remove those above, and run setup again'
    return 1
  fi

  apt_install -q --download-only -- "${available[@]}"
  if apt_install -q -- "${available[@]}"; then
    return
  fi

  for name in "${available[@]}"; do
    if [[ $(dpkg-query -W -f '${db:Status-Status}' -- "$name") != installed ]]; then
      report_left_out "$name" 'dpkg has failed, and "apt-get install -f" there shows why'
    fi
  done
}
