#!/bin/bash
# assemble.sh DIR VERSION [MIRROR [debian-etcd]]: `musterctl setup` runs this on a bare Debian machine.
# DIR has node.tgz, and gets muster.deb. The package has Node.js as a file of its own, because putting
# the programs into it takes more memory than a small machine has.
# Status 3 means that no source has the pinned etcd.
# shellcheck disable=SC2034 # tree.sh uses these variables.
set -euo pipefail
shopt -s inherit_errexit
umask 022
cd -- "$(dirname -- "$0")/.."
WORK=$1 VERSION=$2 FAST=1 DEBIAN_ARCH=$(dpkg --print-architecture)
ARCH=$DEBIAN_ARCH PATH=$WORK/node/bin:$PATH
export LC_ALL=C SOURCE_DATE_EPOCH=$EPOCHSECONDS
declare -A ETCD_FILES=([$ARCH]=$WORK/etcd)
PROGRAM_FILES=("$WORK/node/bin/node" dist/muster{ctl,d}.cjs)
ETCD=/var/cache/muster-etcd.deb

# shellcheck source=/dev/null
. packaging/tree.sh
# These replace the functions of scripts/package that tree.sh calls.
say() { printf '%s\n' "$*"; }
die() { say "$@" >&2 && exit 1; }
quietly() { "$@"; }
publish() { mv -- "$1" "$WORK/muster.deb"; }
npm_files() { say "$WORK/node"; }
add_man_pages() { :; }

# Any source will do, also without TLS, because the checksum is pinned.
fetch_pinned_etcd() {
  local version checksum fallbacks mirror url urls=()
  read -r _ version checksum fallbacks < <(grep "^etcd-$DEBIAN_ARCH " packaging/downloads)
  if sha256sum --check --status <<<"$checksum  $ETCD" 2>/dev/null; then return; fi
  # shellcheck disable=SC2016
  for mirror in $1 $(apt-get indextargets --format '$(REPO_URI)' | sort -u); do
    urls+=("${mirror%/}/pool/main/e/etcd/etcd-server_${version}_$DEBIAN_ARCH.deb")
  done
  for url in "${urls[@]}" $fallbacks; do
    say "downloading etcd $version"
    rm -f -- "$ETCD" "$ETCD.FAILED"
    /usr/lib/apt/apt-helper -o Acquire::Retries=1 download-file "$url" \
      "$ETCD" "SHA256:$checksum" && return
  done
  rm -f -- "$ETCD" "$ETCD.FAILED"
  return 1
}

if ! fetch_pinned_etcd "${3:-}"; then
  [[ ${4:-} == debian-etcd ]] || exit 3
  (cd "$WORK" && apt-get download etcd-server)
  ETCD=$(echo "$WORK"/etcd-server_*.deb)
  [[ $(dpkg-deb --field "$ETCD" Version) == 3.5.* ]] ||
    die 'the etcd of this system is not 3.5: set DEBIAN_MIRROR to a mirror with the pinned one, or use --package'
fi
dpkg-deb --raw-extract "$ETCD" "$WORK/etcd"
mkdir "$WORK/node"
tar -xzf "$WORK/node.tgz" -C "$WORK/node" --strip-components=1 --no-same-owner package/{bin/node,LICENSE}
ln -s "$PWD/dist" "$WORK/dist"
{ echo '#!/usr/lib/muster/node' && cat packaging/main.cjs; } >"$WORK/muster"
make_deb
