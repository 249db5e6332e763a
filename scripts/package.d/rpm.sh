# Packs the files and the scripts of the .deb for rpm.
# shellcheck shell=bash

make_rpm() {
  # For rpm as for dpkg, 1.2.3~rc.1 is older than 1.2.3.
  local top=$WORK/rpm-$ARCH version=${VERSION/-/'~'} level=12 script name
  if ((FAST)); then level=1; fi
  make_tree "$top/tree"
  arrange_for_rpm "$top/tree/usr"
  put "$top/tree/etc/needrestart/conf.d/muster-units.conf" <packaging/needrestart.conf
  for script in preinst postinst prerm postrm; do
    sed '1d; s/%/%%/g' "packaging/debian/$script" | put "$top/scripts/$script"
  done
  say "compressing the RPM for $ARCH"
  # Another home keeps the builder's own macros out.
  HOME=$top quietly rpmbuild -bb --target "$RPM_ARCH-linux" packaging/rpm/muster.spec \
    -D "muster_version $version" -D "muster_tree $top/tree" -D "muster_scripts $top/scripts" \
    -D "_topdir $top" -D "_tmppath $top" -D "_binary_payload w$level.zstdio" \
    -D '_buildhost muster.invalid' -D 'use_source_date_epoch_as_buildtime 1' \
    -D 'clamp_mtime_to_source_date_epoch 1'
  name=muster-$version-1.$RPM_ARCH.rpm
  publish "$top/RPMS/$RPM_ARCH/$name" "$name"
}

# Moves the files below $1 that have other places on systems with rpm.
arrange_for_rpm() {
  # SELinux takes files in /usr/lib for libraries, and would run them with the rules for systemd itself.
  mkdir -p "$1/libexec/muster" "$1/share/licenses/muster"
  mv "$1"/lib/muster/* "$1/libexec/muster/"
  ln -sr "$1"/libexec/muster/* "$1/lib/muster/"
  mv "$1"/share/zsh/{vendor-completions,site-functions}
  mv "$1"/share/doc/muster/copyright* "$1/share/licenses/muster/"
}
