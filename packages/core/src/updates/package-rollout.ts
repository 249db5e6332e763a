import type { ClusterSnapshot } from '../interfaces/cluster-view.ts';
import type { Machine } from '../model/machine.ts';
import type {
  Canary,
  PackageReport,
  PackageUpdates,
  PackageVersions,
  SoakFault,
} from '../model/package-updates.ts';
import { defaultUpdateGroup } from '../model/update.ts';
import { shortList } from '../text/first-few.ts';
import { unitFactsIn } from '../unit-facts/unit-facts.ts';
import { isSurgeName } from '../unit-file/surge-name.ts';
import { templateOrName } from '../unit-file/unit-name.ts';
import { undoOf } from './package-undo.ts';
import { updateGroupOf } from './reboot-facts.ts';

/** Returns the present machines of an update group whose musterd is in charge of the system. */
export function machinesOfGroup(snapshot: ClusterSnapshot, group: string): Machine[] {
  return [...snapshot.machines.values()].filter(
    (machine) => machine.system !== undefined && updateGroupOf(snapshot, machine) === group,
  );
}

/** Returns the machine's report on the latest freeze, unless it is absent or has not answered. */
export function packageReportOf(
  { machines }: ClusterSnapshot,
  { frozenAt }: PackageUpdates,
  id: string,
): PackageReport | undefined {
  const report = machines.get(id)?.system?.packages;
  return report?.frozenAt === frozenAt ? report : undefined;
}

/** Returns the record of the machine's group if the machine waits for permission to install. */
export function awaitedInstallation(
  snapshot: ClusterSnapshot,
  id: string,
): PackageUpdates | undefined {
  const machine = snapshot.machines.get(id);
  const updates = machine && snapshot.packageUpdates.get(updateGroupOf(snapshot, machine));
  if (machine === undefined || updates?.install === undefined) return undefined;
  const isPending = updates.pending?.includes(id) && !updates.begun.includes(id);
  const isReady = packageReportOf(snapshot, updates, id)?.state === 'ready';
  return isPending && isReady && updates.needsFreeze !== true ? updates : undefined;
}

/** Whether dpkg or an undo runs on a present machine, or is about to. */
export function isInstallingPackages(snapshot: ClusterSnapshot, id: string): boolean {
  const machine = snapshot.machines.get(id);
  if (machine === undefined) return false;
  if (machine.system?.packages?.state === 'installing') return true;
  return snapshot.packageUpdates.values().some((updates) => {
    const isDraining = snapshot.maintenance.get(id)?.task?.state === 'draining';
    // A musterd that has just upgraded itself has not reported yet.
    const { state, undo } = packageReportOf(snapshot, updates, id) ?? {};
    if (undoOf(updates, id)?.stage === 'undoing')
      return isDraining && undo?.state !== 'undone' && undo?.state !== 'rebooted';
    return updates.begun.includes(id) && isDraining && state !== 'installed' && state !== 'booted';
  });
}

/** Returns the versions in a machine's plan that have not passed a soak. */
export function unsoakedVersions(
  { soaked }: PackageUpdates,
  report: PackageReport | undefined,
): PackageVersions {
  const changes = (report?.plan ?? []).filter(({ name, to }) => soaked[name] !== to);
  return Object.fromEntries(changes.map(({ name, to }) => [name, to]));
}

/** Returns the record with a new freeze, which asks the group's machines to download updates. */
export function withNewFreeze(
  snapshot: ClusterSnapshot,
  { needsFreeze: _needsFreeze, ...updates }: PackageUpdates,
  at: number,
): PackageUpdates {
  const { pending: _pending, isInUse: _isInUse, startedBy: _startedBy, ...kept } = updates;
  const machines = machinesOfGroup(snapshot, kept.group).map(({ id }) => id);
  return { ...kept, frozenAt: at === kept.frozenAt ? at + 1 : at, machines, begun: [] };
}

/** Returns the record with a machine that has finished its update. A canary releases its versions. */
export function withMachineUpdated(updates: PackageUpdates, id: string): PackageUpdates {
  const { canary, pending, ...rest } = updates;
  const others = (ids: readonly string[]): string[] => ids.filter((each) => each !== id);
  const next = { ...rest, begun: others(rest.begun), ...(pending && { pending: others(pending) }) };
  if (canary?.machine === id) return { ...next, soaked: { ...rest.soaked, ...canary.packages } };
  return canary === undefined ? next : { ...next, canary };
}

/**
 * Returns the canary without the outcome of its last attempt, so that it goes first again.
 * @param report - the machine's report on that attempt, if it still has one
 */
export function canaryToRepair(canary: Canary, report?: PackageReport): Canary {
  const { machine, packages, sources, excused, unitFiles, failure, release } = canary;
  const isRepair = canary.isRepair ?? (failure !== undefined && report?.undo?.state !== 'rebooted');
  const optional = {
    ...(sources && { sources }),
    ...(unitFiles && { unitFiles }),
    ...(canary.wasReachable && { wasReachable: canary.wasReachable }),
    ...(isRepair && { isRepair }),
    ...(release && { release }),
  };
  return { machine, packages, excused, ...optional };
}

/** Whether a unit was failing before the installation, so that its failures do not count. */
export function isExcused({ excused }: Canary, name: string): boolean {
  return excused.includes(name) || excused.includes(templateOrName(name));
}

/** Says why a soak waits, as a phrase. */
export function describeSoakFault({ unit, cause }: SoakFault): string {
  if (cause === 'outage') return `${unit} has also failed on the old packages`;
  if (cause === 'deploy') return `${unit} has failed with a newly deployed version`;
  return `${unit} has failed, and is being compared with the other machines`;
}

/** Returns the command line of `musterctl updates VERB` for a group. */
export function updatesCommand(verb: string, group: string): string {
  return `musterctl updates ${verb}${group === defaultUpdateGroup ? '' : ` ${group}`}`;
}

/** Returns the command line that upgrades a group to a release, or cancels that if it is empty. */
export function setReleaseCommand(group: string, release: string): string {
  return `${updatesCommand('set', group)} release=${release}`;
}

/** Lists the first few source packages, each with the version of one of its binary packages. */
export function describePackages({
  packages,
  sources,
  release,
}: Pick<Canary, 'packages' | 'sources' | 'release'>): string {
  if (release !== undefined) return `the upgrade to ${release}`;
  const bySource = new Map(
    Object.entries(packages).map(([name, version]) => [sources?.[name] ?? name, version]),
  );
  const all = [...bySource].map(([source, version]) => `${source} ${packages[source] ?? version}`);
  return all.length === 0 ? 'no new packages' : shortList(all, 8);
}

/**
 * Returns the long-running services of the group that the soak says nothing about, because they
 * have no instance on the canary or failed before. Maps each template or unit to its instances.
 */
export function unexercisedServices(
  snapshot: ClusterSnapshot,
  group: string,
  canary: Canary,
): ReadonlyMap<string, readonly string[]> {
  const members = new Set(machinesOfGroup(snapshot, group).map(({ id }) => id));
  const services = new Map<string, string[]>();
  const exercised = new Set<string>();
  for (const { name, hash, desiredState } of snapshot.units.values()) {
    if (desiredState !== 'launched' || !name.endsWith('.service') || isSurgeName(name)) continue;
    const hosts = [...(snapshot.assignments.get(name)?.keys() ?? [])];
    if (!hosts.some((id) => members.has(id)) || unitFactsIn(snapshot, name, hash).endsWhenDone)
      continue;
    const service = templateOrName(name);
    services.getOrInsertComputed(service, () => []).push(name);
    if (hosts.includes(canary.machine) && !isExcused(canary, name)) exercised.add(service);
  }
  for (const service of exercised) services.delete(service);
  return services;
}
