import type { UnpackedBackup } from '@muster/cluster-backup/unpack';
import { isMachineRole } from '@muster/core/model/access';
import { describeRevocations } from '@muster/core/recovery/restore';
import type { MachineInBackup, RestoredRevocations } from '@muster/core/recovery/restore';
import { formatBytes, pluralize } from '@muster/core/text/quantities';
import type { BackupClusterInfo } from '@muster/registry/members/restored-data';

const units = [
  ['day', 86_400_000],
  ['hour', 3_600_000],
  ['minute', 60_000],
  ['second', 1000],
] as const;

/** Returns `a, b and c`. A long list ends with the number of the others. */
export function formatList(names: readonly string[]): string {
  const all = names.length > 11 ? [...names.slice(0, 10), `${names.length - 10} more`] : names;
  return all.length < 2 ? all.join('') : `${all.slice(0, -1).join(', ')} and ${all.at(-1)}`;
}

export function formatHostnames(machines: readonly Pick<MachineInBackup, 'hostname'>[]): string {
  return formatList(machines.map(({ hostname }) => hostname));
}

/** Returns a line like `Cluster m1, saved 3 hours ago.` */
export function backupHeadline(
  { authorities }: BackupClusterInfo,
  { manifest }: Pick<UnpackedBackup, 'manifest'>,
  now: number,
): string {
  if (manifest === null)
    return `Cluster ${authorities.cluster}, a snapshot of etcd without a date.`;
  const ms = Math.max(0, now - manifest.savedAt);
  const [unit, length] = units.find(([, each]) => ms >= 2 * each) ?? units[3];
  return `Cluster ${authorities.cluster}, saved ${pluralize(Math.floor(ms / length), unit)} ago.`;
}

/** Returns the lines with which `--dry-run` describes a backup. */
export function describeBackupContents(saved: BackupClusterInfo, backup: UnpackedBackup): string[] {
  const { manifest, bundles, snapshotBytes } = backup;
  const valid = saved.holders.filter(({ revoked }) => revoked === undefined);
  const machines = (role: string): string[] =>
    valid.filter((each) => each.role === role).map(({ hostname, name }) => hostname ?? name);
  const people = valid.filter(({ role }) => !isMachineRole(role)).map(({ name }) => name);
  const bytes = bundles.reduce((sum, bundle) => sum + bundle.bytes, 0);
  const size = bytes < 1024 ? pluralize(bytes, 'byte') : formatBytes(bytes);
  const origin = manifest && {
    Saved: `${new Date(manifest.savedAt).toISOString()} by muster ${manifest.versions.muster}, etcd ${manifest.versions.etcd}`,
  };
  const rows = {
    ...origin,
    Database: formatBytes(snapshotBytes),
    Servers: formatList(machines('server').toSorted()),
    Workers: formatList(machines('worker').toSorted()),
    Logins: formatList(people),
    Units: saved.counts.units,
    Secrets: saved.counts.credentials,
    Files: bundles.length === 0 ? '' : `${pluralize(bundles.length, 'upload')}, ${size}`,
  };
  return Object.entries(rows).map(([name, value]) => `  ${name}: ${value || 'none'}`);
}

/** Returns a warning if units need bundles that are not in `present`. */
export function missingBundlesWarning(
  { trees }: BackupClusterInfo,
  present: readonly string[],
): string[] {
  const have = new Set(present);
  const lacking = trees.filter((digest) => !have.has(digest)).length;
  if (lacking === 0) return [];
  return [
    `The backup lacks ${pluralize(lacking, 'upload')} of Files=. Unless a machine still has the files, apply or start their units again from their sources.`,
  ];
}

export function revocationNotes(
  { holders }: BackupClusterInfo,
  found?: RestoredRevocations,
): string[] {
  const nameOf = (name: string): string =>
    holders.find((each) => each.name === name)?.hostname ?? name;
  return describeRevocations(found, nameOf);
}

/** Returns a line like `w1 is back; m1 and m2 are not.`, or '' if there are no machines. */
export function describeReturnedMachines(
  machines: readonly MachineInBackup[],
  back: ReadonlySet<string>,
): string {
  const subject = (some: readonly MachineInBackup[]): string =>
    `${formatHostnames(some)} ${some.length === 1 ? 'is' : 'are'}`;
  const here = machines.filter(({ id }) => back.has(id));
  const away = machines.filter(({ id }) => !back.has(id));
  if (away.length === 0) return here.length === 0 ? '' : `${subject(here)} back.`;
  return here.length === 0
    ? `${subject(away)} not back.`
    : `${subject(here)} back; ${subject(away)} not.`;
}
