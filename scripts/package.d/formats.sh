# Packs the files: for npm, for dpkg and for systemd-sysext.
# shellcheck shell=bash

# The same files as `npm pack` in the checkout gives, without what only developers need in
# package.json.
make_tgz() {
  local root=$WORK/npm
  install -D -m 0644 -t "$root" LICENSE
  install -D -m 0644 -t "$root/packaging" packaging/*.{service,slice,socket}
  add_manual "$root"
  cp -r "$WORK/dist" "$root/"
  node -p 'const { name, description, license, engines, bin, files } = require("./package.json");
    JSON.stringify({ name, version: process.argv[1], description, license, engines, bin, files }, null, 2)' \
    "$VERSION" >"$root/package.json"
  (cd "$root" && quietly npm pack)
  publish "$root/muster-$VERSION.tgz" "muster-$VERSION.tgz"
}

make_deb() {
  # For dpkg, 1.2.3~rc.1 is older than 1.2.3, and 1.2.3-rc.1 is newer.
  local root=$WORK/deb-$ARCH version=${VERSION/-/'~'} compression=(-Zxz) kib
  if ((FAST)); then compression=(-Zzstd -z1); fi
  make_tree "$root"
  put "$root/etc/needrestart/conf.d/muster-units.conf" <packaging/needrestart.conf
  (cd "$root" && find etc -type f -printf '/%p\n') | put "$root/DEBIAN/conffiles"
  add_changelogs "$root/usr/share/doc/muster" "$version"
  kib=$(find "$root" -type f -printf '%s\n' | awk '{ sum += $1 } END { printf "%d", sum / 1024 }')
  sed "s/@VERSION@/$version/; s/@ARCH@/$DEBIAN_ARCH/; s/@SIZE@/$kib/" packaging/debian/control |
    put "$root/DEBIAN/control"
  install -t "$root/DEBIAN" packaging/debian/{postinst,prerm,postrm}
  (cd "$root" && find usr -type f | sort | xargs md5sum >DEBIAN/md5sums)
  say "compressing the .deb for $ARCH"
  quietly dpkg-deb --root-owner-group "${compression[@]}" --build "$root" "$root.deb"
  publish "$root.deb" "muster_${version}_$DEBIAN_ARCH.deb"
}

# add_changelogs DIR VERSION: Debian policy (12.7) asks for a changelog in its own format, and for the
# release notes as NEWS.gz.
add_changelogs() {
  gzip -9n <CHANGELOG.md >"$1/NEWS.gz"
  gzip -9n >"$1/changelog.gz" <<EOT
muster ($2) unstable; urgency=medium

  * NEWS.gz in this directory lists the changes of each version.

 -- $(sed -n 's/^Maintainer: //p' packaging/debian/control)  $(date -R -d "@$SOURCE_DATE_EPOCH")
EOT
}

make_sysext() {
  local root=$WORK/sysext-$ARCH level=19
  if ((FAST)); then level=1; fi
  make_tree "$root"
  printf '%s\n' ID=_any "ARCHITECTURE=$SYSTEMD_ARCH" "SYSEXT_VERSION_ID=$VERSION" EXTENSION_RELOAD_MANAGER=1 |
    put "$root/usr/lib/extension-release.d/extension-release.muster"
  put "$root/usr/lib/systemd/system/muster-sysext.service" <packaging/sysext/muster-sysext.service
  put "$root/usr/lib/systemd/system/multi-user.target.d/muster.conf" <packaging/sysext/multi-user.conf
  say "compressing the system extension for $ARCH"
  quietly mksquashfs "$root" "$root.raw" -all-root -no-xattrs -b 1M -comp zstd -Xcompression-level "$level"
  publish "$root.raw" "muster-$VERSION-$SYSTEMD_ARCH.raw"
}
