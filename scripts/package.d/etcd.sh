# Gets the etcd of the packages. Each source of it fills a directory of the cache with the files of
# Debian's package etcd-server: DEBIAN/control and usr.
# shellcheck shell=bash

# Debian's stable release. Its etcd has known holes in its access control that the pinned one has not.
ETCD_FALLBACK_RELEASE=trixie
# shellcheck disable=SC2034
ETCD_TOOLS=(curl:curl ar:binutils xz:xz-utils)

# Prints the directory with the etcd for the selected architecture.
etcd_files() {
  local version
  read -r _ version _ < <(grep "^etcd-$DEBIAN_ARCH " "$REPO/packaging/downloads")
  if [[ -n ${PACKAGE_ETCD:-} ]]; then
    supplied_etcd_files
  elif [[ -n ${ETCD_RELEASE:-} ]]; then
    release_etcd_files "$ETCD_RELEASE"
  elif [[ -d $CACHE/etcd-$version-$DEBIAN_ARCH ]] || fetch_pinned_etcd; then
    cached "etcd-$version-$DEBIAN_ARCH" unpack_etcd "$WORK/etcd.deb"
  elif ((ONLY_PINNED)); then
    die "no source has etcd $version: pin a newer one in packaging/downloads, or set PACKAGE_ETCD"
  else
    say "warning: no source has etcd $version, so the packages get the older one of Debian $ETCD_FALLBACK_RELEASE," \
      'which has more known security holes. To use another, set PACKAGE_ETCD (packaging/README.md).' >&2
    release_etcd_files "$ETCD_FALLBACK_RELEASE"
  fi
}

# Downloads $WORK/etcd.deb from the mirror, or else from the URLs in packaging/downloads. Returns 1 if
# none has it. Those URLs may well be unreachable, so their errors do not end the build.
fetch_pinned_etcd() {
  local version checksum fallbacks url
  read -r _ version checksum fallbacks < <(grep "^etcd-$DEBIAN_ARCH " "$REPO/packaging/downloads")
  url=$(debian_mirror)/pool/main/e/etcd/etcd-server_${version}_$DEBIAN_ARCH.deb || exit
  if download_etcd "$url" "$checksum"; then return; fi
  for url in $fallbacks; do
    say "trying $url" >&2
    if (download_etcd "$url" "$checksum"); then return; fi
  done
  return 1
}

# download_etcd URL SHA256: downloads $WORK/etcd.deb. Returns 1 if the server does not have it.
# It is called as a condition, where bash does not exit on errors.
download_etcd() {
  local url=$1 status found
  status=$(http_proxy=$(debian_proxy) curl -qsSL --retry 2 --connect-timeout 30 --speed-time 60 -o "$WORK/etcd.deb" -w '%{http_code}' "$url") ||
    die "cannot download $url"
  if [[ $status == 404 || $status == 410 ]]; then return 1; fi
  [[ $status == 200 ]] || die "cannot download $url: HTTP status $status"
  read -r found _ < <(sha256sum "$WORK/etcd.deb")
  [[ $found == "$2" ]] || die "$url has the checksum $found, but packaging/downloads expects $2"
}

# Prints the directory with the etcd that Debian's release $1 had when the cache was filled.
release_etcd_files() { cached "etcd-$1-$DEBIAN_ARCH" download_release_etcd "$1"; }

# apt checks Debian's signatures. It gets a state directory of its own, so this system's package
# lists stay as they are.
download_release_etcd() {
  local mirror state=$WORK/apt-$DEBIAN_ARCH
  if [[ ! -e $DEBIAN_KEYS ]] || ! command -v apt-get >/dev/null; then
    die "the etcd of Debian $1 needs apt-get and the package debian-archive-keyring; without them, set PACKAGE_ETCD"
  fi
  mirror=$(debian_mirror)
  mkdir -p "$state"/{lists/partial,cache,none}
  echo "deb [signed-by=$DEBIAN_KEYS target=Packages] $mirror $1 main" >"$state/sources.list"
  cat >"$state/apt.conf" <<EOT
Dir::State "$state";
Dir::State::status "/dev/null";
Dir::Cache "$state/cache";
Dir::Etc::SourceList "$state/sources.list";
Dir::Etc::SourceParts "$state/none";
#clear APT::Update;
#clear APT::Architectures;
APT::Architecture "$DEBIAN_ARCH";
APT::Architectures { "$DEBIAN_ARCH"; };
EOT
  quietly apt-get -c "$state/apt.conf" --error-on=any update
  quietly apt-get -c "$state/apt.conf" download etcd-server
  unpack_etcd etcd-server_*.deb
  rm etcd-server_*.deb
}

# PACKAGE_ETCD is a .deb of etcd-server, or a directory with etcd and etcdutl as in etcd's own releases.
supplied_etcd_files() {
  local sum fill=unpack_etcd files=("$PACKAGE_ETCD") file
  if [[ -d $PACKAGE_ETCD ]]; then fill=copy_etcd files=("$PACKAGE_ETCD"/{etcd,etcdutl}); fi
  for file in "${files[@]}"; do
    [[ -f $file ]] || die "$file is missing: PACKAGE_ETCD is a .deb of etcd-server, or a directory with etcd and etcdutl"
  done
  read -r sum _ < <(cat -- "${files[@]}" | sha256sum)
  cached "etcd-${sum:0:16}-$DEBIAN_ARCH" "$fill" "$PACKAGE_ETCD"
}

# ar and tar do the work of dpkg-deb, which other distributions lack.
unpack_etcd() {
  mkdir DEBIAN
  quietly ar x "$1"
  quietly tar -xf control.tar* --no-same-owner -C DEBIAN
  quietly tar -xf data.tar* --no-same-owner
  rm control.tar* data.tar*
  check_etcd
}

copy_etcd() {
  local version license=$1/LICENSE
  install -D -t usr/bin "$1"/{etcd,etcdutl}
  # The program may be for another architecture, so its version is read from Go's list of modules.
  version=$(grep -aoPm 1 'go\.etcd\.io/etcd/api/v3\tv\K[0-9.]+' usr/bin/etcd | sed -n 1p) ||
    version=$(usr/bin/etcd --version 2>/dev/null | sed -n 's/^etcd Version: //p') || true
  printf 'Package: etcd\nVersion: %s\n' "${version:-unknown}" | put DEBIAN/control
  # etcd has the same licence as muster.
  [[ -e $license ]] || license=$REPO/LICENSE
  put usr/share/doc/etcd-server/copyright <"$license"
  check_etcd
}

# Checks the etcd in the working directory. 3.4 cannot join a cluster of 3.5, and 3.6 is untested.
check_etcd() {
  local version program glibc promised
  version=$(sed -n 's/^Version: //p' DEBIAN/control)
  [[ $version == 3.5.* ]] || die "the packages need etcd 3.5, but this one has the version $version"
  promised=$(grep -oP 'libc6 \(>= \K[0-9.]+' "$REPO/packaging/debian/control")
  for program in usr/bin/{etcd,etcdutl}; do
    # The ELF header names the architecture at this offset.
    [[ $(od -An -tu2 -j18 -N2 "$program" 2>/dev/null) -eq $ELF_MACHINE ]] ||
      die "this ${program##*/} is not a program for $ARCH; --arch selects one architecture"
    glibc=$({ echo "$promised" && readelf -V "$program" | grep -oP 'GLIBC_\K[0-9.]+'; } | sort -V | tail -n 1) || true
    [[ $glibc == "$promised" ]] || die "this ${program##*/} needs glibc $glibc, but the packages promise to run with $promised"
  done
}
