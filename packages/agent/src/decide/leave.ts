import { isActive } from '@muster/core';
import { isUp } from './is-up.ts';
import type { UnitInput, UnitTask } from './unit-task.ts';

/** Go programs read the hosts file only every 5 s, and its writing takes a moment. */
const nameCacheMs = 6_000;
/**
 * Proxies hold requests for 60 s. That has to cover this wait, the 30 s in which a new version may
 * fail to pass, and the start of the old one.
 */
const heldDrainMs = 10_000;

/** How clients find one copy, as far as its machine knows. Times are boot-clock ms. */
export interface Standing {
  /** The copy is active, and passes its check if it has one. */
  readonly isServing: boolean;
  /** Since when its names do not lead to it. null: they do. */
  readonly outSince: number | null;
  /** Another copy of the unit or of its template is up, so that clients have somewhere to go. */
  readonly isOtherUp: boolean;
}

/** While the names are not known, a copy may have clients, and they may have another copy. */
export const unknownStanding: Omit<Standing, 'isServing'> = { outSince: null, isOtherUp: true };

/** How the proxies stand to a copy with routes. */
export interface ProxyStanding {
  /** A proxy may send it requests, or have some open at it. */
  readonly isUsed: boolean;
  /** Boot-clock ms since when one of its routes holds requests, for lack of a copy. null: none does. */
  readonly heldSince: number | null;
}

/** The settings in a unit's files for the wait before its stop. */
export interface Drain {
  readonly drainMs: number;
  /** No `DrainSec=` is written. */
  readonly isDefault: boolean;
  readonly hasName: boolean;
  /** It has `Proxy=`. Nothing tells when a load balancer has let go of it, so it waits all its time. */
  readonly isProxy: boolean;
  /** Its file cannot be read now, so it may have clients of any kind. */
  readonly isUnknown?: true;
}

/** A copy that clients get time to leave before it is stopped. */
export interface DrainingCopy extends Standing, Drain {
  /** null: it has no routes. */
  readonly proxies: ProxyStanding | null;
}

export interface LeaveFacts {
  /** Boot-clock ms. */
  readonly now: number;
  /** All units are about to end, as for a reboot. */
  readonly goesDown: boolean;
  readonly copies: ReadonlyMap<string, DrainingCopy>;
  /** Each pair is a unit, and another that systemd stops or restarts together with it. */
  readonly bonds: readonly Bond[];
}

export type Bond = readonly [cause: string, follower: string];

export interface LeavePlan {
  /** Copies that have to be out of their names → `UnitCheckpoint.leavesUntil`. */
  readonly leaving: ReadonlyMap<string, number>;
  /** The units whose tasks have to wait. */
  readonly held: ReadonlySet<string>;
  /** For each copy that still waits, when that ends unless a name changes. */
  readonly waitsEnd: readonly number[];
  /** The copies whose wait has run out while a proxy still uses them. */
  readonly cut: ReadonlySet<string>;
}

/**
 * Returns from when on no client uses a copy. Infinity: that is not known yet. Every way in which
 * clients find a copy is considered here, and nowhere else.
 */
function clientsGoneAt(copy: DrainingCopy): number {
  if (copy.isProxy || copy.isUnknown === true) return Infinity;
  return Math.max(copy.hasName ? nameUnusedAt(copy) : -Infinity, proxiesGoneAt(copy));
}

/** A WebSocket never leaves, and must not make the requests fail that wait for the next copy. */
function proxiesGoneAt({ proxies, isDefault }: DrainingCopy): number {
  if (proxies?.isUsed !== true) return -Infinity;
  return isDefault && proxies.heldSince !== null ? proxies.heldSince + heldDrainMs : Infinity;
}

/** Like `clientsGoneAt`, for the clients of its names in `.muster`. */
export function nameUnusedAt({ isServing, outSince, isOtherUp }: Standing): number {
  if (!isOtherUp) return -Infinity;
  if (outSince === null) return Infinity;
  return isServing ? outSince + nameCacheMs : -Infinity;
}

export function endsUnit({ job }: UnitTask): boolean {
  return job === 'stop' || job === 'restart';
}

/**
 * Decides which copies leave their names before the tasks end them, and which tasks wait for that.
 * A copy that no task ends any more is not leaving, and so returns. Pure.
 * @param tasks - those that have all that they need
 */
export function planLeave(
  tasks: readonly UnitTask[],
  inputs: readonly UnitInput[],
  { now, goesDown, copies, bonds }: LeaveFacts,
): LeavePlan {
  const stops = tasks.filter(endsUnit);
  const alone = new Set(stops.filter((task) => task.stopsAlone === true).map(({ unit }) => unit));
  const passed = bonds.filter(([cause]) => !alone.has(cause));
  const ending = withFollowers(
    stops.map(({ unit }) => unit),
    passed,
  );
  const leaving = new Map<string, number>();
  const waits = new Map<string, number>();
  const cut = new Set<string>();
  for (const { unit, checkpoint, loaded } of inputs) {
    const copy = copies.get(unit);
    // A proxy that crashes in its wait is back before a load balancer has noticed.
    const comesBack =
      copy?.isProxy === true && checkpoint?.leavesUntil !== undefined && isUp(loaded);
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
  const reversed = passed.map(([cause, follower]): Bond => [follower, cause]);
  const causes = [...withFollowers(waits.keys(), reversed)].filter((unit) => ending.has(unit));
  // A follower that went ahead would be restarted twice.
  const held = withFollowers(causes, passed);
  return { leaving, held, waitsEnd: [...waits.values()], cut };
}

function withFollowers(units: Iterable<string>, bonds: readonly Bond[]): ReadonlySet<string> {
  const followers = new Map<string, string[]>();
  for (const [cause, follower] of bonds) {
    const known = followers.get(cause) ?? [];
    known.push(follower);
    followers.set(cause, known);
  }
  const all = new Set(units);
  // The loop also visits the entries that it adds.
  for (const unit of all) for (const follower of followers.get(unit) ?? []) all.add(follower);
  return all;
}
