import { isActive } from '@muster/core/status/activity';
import { isRunningOrChanging } from './predicates.ts';
import type { UnitInput, UnitTask } from './unit-task.ts';

/** How long clients may cache a name. Go rereads the hosts file every 5 s; writing adds 1 s. */
const nameCacheMs = 6_000;
/**
 * The longest default drain while proxies queue requests for lack of a backend. They queue for 60
 * s, which must also cover 30 s of a new version failing its check, and the old one's start.
 */
const heldDrainMs = 10_000;

/** Whether clients can find a copy by name, as far as its machine knows. */
export interface DnsVisibility {
  /** The copy is active, and passes its check if it has one. */
  readonly isServing: boolean;
  /** When its address was withdrawn, in ms on the boot clock. Null if names still resolve to it. */
  readonly outSince: number | null;
  /** Another copy of the unit or of its template is up, so that clients have somewhere to go. */
  readonly isOtherUp: boolean;
}

/** The safe assumption while addresses are unknown: the copy is listed, and another one is up. */
export const unknownDnsVisibility: Omit<DnsVisibility, 'isServing'> = {
  outSince: null,
  isOtherUp: true,
};

/** Whether the proxies still use a copy that has routes. */
export interface ProxyUsage {
  /** Whether a proxy may still send requests to the copy, or has some open. */
  readonly isUsed: boolean;
  /** Since when proxies queue a route's requests for lack of a backend (boot-clock ms), or null. */
  readonly heldSince: number | null;
}

/** The settings in a unit's files that decide how long its stop waits for clients. */
export interface ClientDrainSettings {
  readonly drainMs: number;
  /** Whether `drainMs` is a default, because the file has no `DrainSec=`. */
  readonly isDefault: boolean;
  readonly hasName: boolean;
  /** Whether the unit has `Proxy=`. Load balancers give no feedback, so it drains the full time. */
  readonly isProxy: boolean;
  /** Set if the unit's file cannot be read now, so that it may have clients of any kind. */
  readonly isUnknown?: true;
}

/** A copy whose clients get time to leave before it is stopped. */
export interface DrainingCopy extends DnsVisibility, ClientDrainSettings {
  /** Null if the unit has no routes. */
  readonly proxies: ProxyUsage | null;
}

export interface ClientDrainInput {
  /** The current time, in ms on the boot clock. */
  readonly now: number;
  /** Whether all units are about to stop, as for a reboot. */
  readonly goesDown: boolean;
  readonly copies: ReadonlyMap<string, DrainingCopy>;
  /** Each pair is a unit, and another that systemd stops or restarts together with it. */
  readonly bonds: readonly StopDependency[];
}

export type StopDependency = readonly [cause: string, follower: string];

export interface ClientDrainPlan {
  /** The units that must be withdrawn from the cluster's names, each with its drain deadline. */
  readonly leaving: ReadonlyMap<string, number>;
  /** The units whose tasks have to wait. */
  readonly held: ReadonlySet<string>;
  /** The time at which each ongoing drain ends, unless an address changes before that. */
  readonly waitsEnd: readonly number[];
  /** The units whose drain has timed out while a proxy still uses them. */
  readonly cut: ReadonlySet<string>;
}

/**
 * Returns the time from which no client uses a copy, or Infinity if that is not known yet. This is
 * the only place that considers all the ways in which clients find a copy.
 */
function clientsGoneAt(copy: DrainingCopy): number {
  if (copy.isProxy || copy.isUnknown === true) return Infinity;
  return Math.max(copy.hasName ? dnsClientsGoneAt(copy) : -Infinity, proxiesGoneAt(copy));
}

/** Like `clientsGoneAt`, for proxies. An open WebSocket must not make queued requests time out. */
function proxiesGoneAt({ proxies, isDefault }: DrainingCopy): number {
  if (proxies?.isUsed !== true) return -Infinity;
  return isDefault && proxies.heldSince !== null ? proxies.heldSince + heldDrainMs : Infinity;
}

/** Returns the time from which no client reaches the copy through a name in `.muster`. */
export function dnsClientsGoneAt({ isServing, outSince, isOtherUp }: DnsVisibility): number {
  if (!isOtherUp) return -Infinity;
  if (outSince === null) return Infinity;
  return isServing ? outSince + nameCacheMs : -Infinity;
}

export function stopsOrRestartsUnit({ job }: UnitTask): boolean {
  return job === 'stop' || job === 'restart';
}

/**
 * Decides which units are drained before their tasks stop them, and which tasks wait for that. The
 * drain of a unit that no task stops any more is canceled.
 * @param tasks - the tasks that nothing else blocks
 */
export function planClientDrains(
  tasks: readonly UnitTask[],
  inputs: readonly UnitInput[],
  { now, goesDown, copies, bonds }: ClientDrainInput,
): ClientDrainPlan {
  const stops = tasks.filter(stopsOrRestartsUnit);
  const alone = new Set(stops.filter((task) => task.stopsAlone === true).map(({ unit }) => unit));
  const passed = bonds.filter(([cause]) => !alone.has(cause));
  const stopped = stops.map(({ unit }) => unit);
  const ending = withFollowers(stopped, passed);
  const leaving = new Map<string, number>();
  const waits = new Map<string, number>();
  const cut = new Set<string>();
  for (const { unit, checkpoint, loaded } of inputs) {
    const copy = copies.get(unit);
    // A proxy that crashes during its drain is restarted before a load balancer notices.
    const comesBack =
      copy?.isProxy === true &&
      checkpoint?.leavesUntil !== undefined &&
      isRunningOrChanging(loaded);
    if (checkpoint === null || !(isActive(loaded) || comesBack)) continue;
    // The unit is still active while its stop waits in systemd's queue.
    const isQueued = loaded?.job === 'stop' || loaded?.job === 'restart';
    if (isQueued && checkpoint.leavesUntil !== undefined) leaving.set(unit, checkpoint.leavesUntil);
    if (copy === undefined || !(goesDown || ending.has(unit))) continue;
    const until = checkpoint.leavesUntil ?? Math.ceil(now + copy.drainMs);
    const end = copy.drainMs === 0 ? now : Math.min(until, clientsGoneAt(copy));
    if (end > now) waits.set(unit, end);
    else if (checkpoint.leavesUntil !== undefined && copy.proxies?.isUsed === true) cut.add(unit);
    if (end > now || checkpoint.leavesUntil !== undefined) leaving.set(unit, until);
  }
  const reversed = passed.map(([cause, follower]): StopDependency => [follower, cause]);
  const causes = [...withFollowers(waits.keys(), reversed)].filter((unit) => ending.has(unit));
  // Dependent units wait too. If one went ahead, systemd would restart it a second time.
  const held = withFollowers(causes, passed);
  return { leaving, held, waitsEnd: [...waits.values()], cut };
}

function withFollowers(
  units: Iterable<string>,
  bonds: readonly StopDependency[],
): ReadonlySet<string> {
  const byCause = Map.groupBy(bonds, ([cause]) => cause);
  const all = new Set(units);
  // This loop also visits the entries that it adds, which makes the result transitive.
  for (const unit of all) for (const [, follower] of byCause.get(unit) ?? []) all.add(follower);
  return all;
}
