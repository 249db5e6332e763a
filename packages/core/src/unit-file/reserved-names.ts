import { parseUnitName, withDefaultSuffix } from './unit-name.ts';

/** Targets of systemd 252. A unit of muster with the same name would replace them. */
const systemdTargets: ReadonlySet<string> = new Set(
  `basic blockdev@ bluetooth boot-complete cryptsetup cryptsetup-pre ctrl-alt-del default emergency exit
  factory-reset final first-boot-complete getty getty-pre graphical halt hibernate hybrid-sleep initrd
  initrd-fs initrd-root-device initrd-root-fs initrd-switch-root initrd-usr-fs integritysetup
  integritysetup-pre kbrequest kexec local-fs local-fs-pre machines multi-user network network-online
  network-pre nss-lookup nss-user-lookup paths poweroff printer reboot remote-cryptsetup remote-fs
  remote-fs-pre remote-veritysetup rescue rpcbind runlevel0 runlevel1 runlevel2 runlevel3 runlevel4
  runlevel5 runlevel6 shutdown sigpwr sleep slices smartcard sockets soft-reboot sound suspend
  suspend-then-hibernate swap sysinit system-update system-update-pre time-set time-sync timers umount
  usb-gadget veritysetup veritysetup-pre`.split(/\s+/),
);

/** Prefixes of names that belong to systemd, D-Bus or muster. */
const reservedPrefixes: readonly (readonly [prefix: string, owner: string])[] = [
  ['systemd-', 'systemd'],
  ['initrd-', 'systemd'],
  ['dbus-org.freedesktop.', 'D-Bus'],
  ['muster.', 'muster'],
  ['muster-', 'muster'],
  ['musterd.', 'muster'],
  ['musterd-', 'muster'],
];

/** Names that belong to systemd, for any unit type. Instances match up to the `@`. */
const systemdStems: ReadonlySet<string> = new Set(
  `- init syslog emergency rescue debug-shell getty@ autovt@ serial-getty@ container-getty@
  console-getty user@ user-runtime-dir@ modprobe@`.split(/\s+/),
);

const systemdSlices = /^(?:system|user|machine|init)(?:-.*)?$/s;

/**
 * Returns why a unit must not have this name: each machine needs its own unit of that name. Null if
 * the name is free. Names that only some machines use, like `ssh.service`, are refused by those
 * machines.
 */
export function reservedNameProblem(name: string): string | null {
  const owner = ownerOf(name);
  return owner === null ? null : `${name} belongs to ${owner} on every machine`;
}

function ownerOf(name: string): string | null {
  const { stem, type, prefix, instance } = parseUnitName(withDefaultSuffix(name));
  for (const [reserved, owner] of reservedPrefixes) {
    if (`${stem}.`.startsWith(reserved)) return owner;
  }
  const key = instance === null ? stem : `${prefix}@`;
  if (key === 'dbus' || key === 'dbus-broker') return 'D-Bus';
  if (systemdStems.has(key)) return 'systemd';
  if (type === 'target' && systemdTargets.has(key)) return 'systemd';
  if (type === 'slice' && systemdSlices.test(stem)) return 'systemd';
  return null;
}
