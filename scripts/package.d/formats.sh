# Packs the files: for npm and for systemd-sysext. packaging/tree.sh has the .deb.
# shellcheck shell=bash

# The files that `npm pack` in the checkout gives, without what only developers need, and with
# musterd compressed.
make_tgz() {
  local root=$WORK/npm
  install -D -m 0644 -t "$root" LICENSE
  add_manual "$root"
  cp -r packaging "$root/"
  rm -r "$root"/packaging/{*.md,rpm,sysext}
  chmod -R u=rwX,go=rX,a-s "$root/packaging"
  cp -r "$WORK/dist" "$root/"
  node scripts/package.d/compress-program.mjs "$root/dist/musterd.cjs"
  node -p 'const { name, description, license, engines, bin, files } = require("./package.json");
    JSON.stringify({ name, version: process.argv[1], description, license, engines, bin, files }, null, 2)' \
    "$VERSION" >"$root/package.json"
  (cd "$root" && quietly npm pack)
  # libdeflate finds a shorter gzip stream than npm's zlib.
  gzip -dc "$root/muster-$VERSION.tgz" | libdeflate-gzip -12 >"$root.tgz"
  publish "$root.tgz" "muster-$VERSION.tgz"
}

add_man_pages() {
  local page
  for page in musterctl.1 musterd.8 muster.unit.5; do
    node scripts/package.d/man-page.mjs "$page" "$VERSION" | gzip -9n | put "$1/man${page##*.}/$page.gz"
  done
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
