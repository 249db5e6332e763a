# shellcheck shell=bash
# Builds /root/1.deb and /root/2.deb. Between these versions, paths change in each way that an undo has to handle.
set -eu

build() {
  local version=$1
  mkdir -p "/root/$version"/{DEBIAN,etc,opt/sample,usr/bin,usr/share/sample}
  cd "/root/$version"
  printf '%s\n' 'Package: sample' "Version: $version" 'Architecture: all' \
    'Maintainer: Test <test@example.invalid>' 'Description: sample' >DEBIAN/control
  echo "$version" | tee etc/sample-{a,b,c} opt/sample/file usr/bin/sample "usr/share/sample/"{file,"only in $version"}
  printf '%s\n' /etc/sample-{a,b,c} >DEBIAN/conffiles
  chgrp "$version" usr/bin/sample
  chmod 4755 usr/bin/sample
  install /dev/stdin DEBIAN/postinst
  dpkg-deb -Znone --build . "../$version.deb"
}

build 1 <<'END'
#!/bin/sh -e
mkdir -p /etc/sample/directory /etc/sample/target
cd /etc/sample
echo 1 | tee file directory/inner target/inner generated
ln -sfn target link
END

build 2 <<'END'
#!/bin/sh -e
cd /etc/sample
rm -r file directory link
mkdir file link
ln -s target directory
echo 2 | tee file/inner link/inner generated
chmod 700 target
exit 1
END
