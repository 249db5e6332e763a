# scripts/package.d/rpm.sh defines the macros whose names begin with muster_.

# The files are finished. Stripping the executable would damage the programs inside it.
%global __os_install_post %{nil}
%global debug_package %{nil}
%global _build_id_links none

Name: muster
Version: %{muster_version}
Release: 1
Summary: Cluster-level init system
License: Apache-2.0
AutoReqProv: no
# Distributions agree on the names of libraries, but not on those of their packages.
Requires: libc.so.6(GLIBC_2.34)(64bit), libgcc_s.so.1()(64bit), libstdc++.so.6()(64bit)
Requires: libatomic.so.1()(64bit), libnss_systemd.so.2()(64bit), systemd, (dbus or dbus-1), nftables
Requires(pre): systemd, coreutils, grep, sed
Requires(post): systemd, /usr/bin/systemd-sysusers, grep
Requires(preun): systemd, coreutils, gawk, grep
Recommends: /usr/bin/curl, ca-certificates, (iproute or iproute2)
Suggests: e2fsprogs, git, haproxy >= 2.6, openssh-clients, restic, rsync, wireguard-tools

%description
muster runs systemd units across a cluster of machines. This package has
musterd, musterctl and etcd. It starts nothing until you run "musterctl init"
or "musterctl join".

%install
mkdir -p "%{buildroot}"
cp -al "%{muster_tree}/etc" "%{muster_tree}/usr" "%{buildroot}/"

%pre
# The scripts are those of the .deb, and get dpkg's arguments. rpm passes the number of versions
# that are installed after this step.
if [ "$1" -gt 1 ]; then set -- upgrade; else set -- install; fi
%include %{muster_scripts}/preinst

%post
if [ "$1" -gt 1 ]; then set -- configure older; else set -- configure; fi
%include %{muster_scripts}/postinst

%preun
if [ "$1" -gt 0 ]; then set -- upgrade; else set -- remove; fi
%include %{muster_scripts}/prerm

%postun
if [ "$1" -gt 0 ]; then set -- upgrade; else set -- remove; fi
%include %{muster_scripts}/postrm

%files
%defattr(-,root,root,-)
%config(noreplace) /etc/needrestart/conf.d/muster-units.conf
/usr/bin/*
/usr/lib/muster
/usr/libexec/muster
/usr/lib/systemd/system/*
/usr/lib/sysusers.d/*
/usr/share/muster
/usr/share/bash-completion/completions/*
/usr/share/fish/vendor_completions.d/*
/usr/share/zsh/site-functions/*
%doc /usr/share/doc/muster
%doc /usr/share/man/man*/*
%license /usr/share/licenses/muster
