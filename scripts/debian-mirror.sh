# Finds Debian's mirror, for the etcd of the packages and for the roots of the lab.
# shellcheck shell=bash

# shellcheck disable=SC2034
DEBIAN_KEYS=/usr/share/keyrings/debian-archive-keyring.gpg

# Prints the URL in DEBIAN_MIRROR, or else that of the mirror that apt uses here.
debian_mirror() {
  local mirror=${DEBIAN_MIRROR:-}
  if [[ -z $mirror ]] && command -v apt-get >/dev/null; then
    # shellcheck disable=SC2016
    mirror=$(apt-get indextargets --format '$(LABEL)|$(SITE)' | sed -n 's/^Debian|//p' | sed -n 1p)
    # Debian's cloud images name a file with a list of mirrors.
    if [[ $mirror == mirror+file:* ]]; then mirror=$(grep -om 1 '^http[^[:space:]]*' "${mirror#*:}") || true; fi
  fi
  [[ -n $mirror ]] || die 'no Debian mirror is known here: set DEBIAN_MIRROR to the URL of one, or on Debian run apt-get update'
  printf '%s' "${mirror%/}"
}

# Prints the proxy of apt or of the environment.
debian_proxy() {
  local proxy=${http_proxy:-}
  if command -v apt-config >/dev/null; then eval "$(apt-config shell proxy Acquire::http::Proxy)"; fi
  if [[ $proxy != DIRECT ]]; then printf '%s' "$proxy"; fi
}
