# The files below /usr that the .deb, the RPM and the system extension have in common, and the .deb.
# scripts/package and assemble.sh both use them, so they need only the tools of a minimal Debian.
# shellcheck shell=bash

# make_tree ROOT: fills ROOT/usr for the selected architecture.
make_tree() {
  local usr=$1/usr etcd=${ETCD_FILES[$ARCH]} node name
  node=$(npm_files "node-linux-$ARCH")
  install -D -t "$usr/lib/muster" "$WORK/muster" ${PROGRAM_FILES[@]+"${PROGRAM_FILES[@]}"} "$etcd"/usr/bin/{etcd,etcdutl}
  mkdir "$usr/bin"
  for name in musterctl musterd fleetctl; do ln -s ../lib/muster/muster "$usr/bin/$name"; done
  put "$usr/lib/sysusers.d/muster.conf" <packaging/sysusers.conf
  add_units "$usr/lib/systemd/system"
  add_completions "$usr/share"
  # Minimal systems leave out /usr/share/doc.
  put "$usr/share/muster/proxy.service" <units/proxy/proxy.service
  add_examples "$usr/share/muster/examples"
  put "$usr/share/muster/alerts.yml" <packaging/alerts.yml
  add_manual "$usr/share/doc/muster"
  # The shop's README links to ../../docs, also from among the examples.
  ln -s ../doc/muster/docs "$usr/share/muster/docs"
  add_man_pages "$usr/share/man"
  put "$usr/share/doc/muster/copyright" <LICENSE
  put "$usr/share/doc/muster/copyright.libraries" <"$WORK/dist/LICENSES.txt"
  put "$usr/share/doc/muster/copyright.node" <"$node/LICENSE"
  {
    grep -E '^(Package|Version|(Static-)?Built-Using):' "$etcd/DEBIAN/control"
    echo
    cat "$etcd/usr/share/doc/etcd-server/copyright"
  } | put "$usr/share/doc/muster/copyright.etcd"
}

# Writes standard input to the file $1, and creates its directory.
put() { mkdir -p "${1%/*}" && cat >"$1"; }

# The modes of the files must not depend on the umask of the checkout.
add_examples() {
  mkdir -p "$1"
  cp -r units/{floating-ip,journal,logs,mail,mariadb,postgres,proxy,shop,wildcard} "$1/"
  chmod -R u=rwX,go=rX,a-s "$1"
}

# The manual and the files that it links to, in the layout of the repository. For the npm package,
# `files` in package.json has to name them too. The pages for developers and the screenshot are left
# out, and links to those pages become plain text.
add_manual() {
  mkdir -p "$1"
  cp -r --parents {README,CHANGELOG,SECURITY}.md docs units packaging/{alerts.yml,needrestart.conf} "$1/"
  rm -rf "$1"/docs/{internals,web.png}
  sed -Ei '/^!\[.*web\.png\)$/,+1d' "$1/README.md"
  chmod -R u=rwX,go=rX,a-s "$1"
}

# The units in packaging/ are for an installation by hand. A package has the groups, and its
# executable takes options for Node.js only from the environment.
add_units() {
  local unit
  for unit in packaging/*.{service,slice,socket}; do
    sed -E -e 's/^#(SocketGroup=)/\1/' \
      -e 's|^ExecStart=node (.*) /usr/local/lib/muster/musterd\.cjs|Environment="NODE_OPTIONS=\1"\nExecStart=/usr/bin/musterd|' \
      "$unit" | put "$1/${unit##*/}"
  done
  if grep -E '^Exec.*(=node |/usr/local/)' "$1"/* >&2; then
    die 'this line names a file that is not in the package: adapt it in packaging/tree.sh'
  fi
}

add_completions() {
  local completion=(node "$WORK/dist/musterctl.cjs" completion)
  "${completion[@]}" bash | put "$1/bash-completion/completions/musterctl"
  "${completion[@]}" zsh | put "$1/zsh/vendor-completions/_musterctl"
  "${completion[@]}" fish | put "$1/fish/vendor_completions.d/musterctl.fish"
  ln -s musterctl "$1/bash-completion/completions/fleetctl"
  ln -s musterctl.fish "$1/fish/vendor_completions.d/fleetctl.fish"
}

make_deb() {
  # For dpkg, 1.2.3~rc.1 is older than 1.2.3, and 1.2.3-rc.1 is newer.
  local root=$WORK/deb-$ARCH version=${VERSION/-/'~'} compression=(-Zxz) kib
  if ((FAST)); then compression=(-Zzstd -z1); fi
  make_tree "$root"
  put "$root/etc/needrestart/conf.d/muster-units.conf" <packaging/needrestart.conf
  put "$root/etc/apt/apt.conf.d/02muster-databases" <packaging/debian/apt.conf
  (cd "$root" && find etc -type f -printf '/%p\n') | put "$root/DEBIAN/conffiles"
  add_changelogs "$root/usr/share/doc/muster" "$version"
  kib=$(find "$root" -type f -printf '%s\n' | awk '{ sum += $1 } END { printf "%d", sum / 1024 }')
  sed "s/@VERSION@/$version/; s/@ARCH@/$DEBIAN_ARCH/; s/@SIZE@/$kib/" packaging/debian/control |
    put "$root/DEBIAN/control"
  install -t "$root/DEBIAN" packaging/debian/{preinst,postinst,prerm,postrm}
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
