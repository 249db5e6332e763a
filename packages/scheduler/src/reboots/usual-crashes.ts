import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { PackageUpdates, UsualCrash } from '@muster/core/model/package-updates';
import { templateOrName } from '@muster/core/unit-file/unit-name';

/** Moves and reboots erase a crash from its unit's state, so the record keeps it for this long. */
const rememberMs = 30 * 86_400_000;
const maxServices = 200;
/** A service may crash this many times sooner than before, without the packages being blamed. */
const tolerance = 4;
/** A canary that has failed its soak may disturb other machines for this long. */
const rollbackMs = 30 * 60_000;

/** Returns the record with the crashes that units report now, except for those on the canary. */
export function withUsualCrashes(
  snapshot: ClusterSnapshot,
  { usualCrashes: earlier = [], ...updates }: PackageUpdates,
  at: number,
): PackageUpdates {
  const seen = new Map<string, UsualCrash>();
  for (const copies of snapshot.states.values()) {
    for (const { unit, machine, crash, since } of copies.values()) {
      if (crash === undefined || crash.result === 'success' || crash.upMs === 0) continue;
      if (machine === updates.canary?.machine) continue;
      // The crashes that a bad update has caused elsewhere must not excuse its second attempt.
      if (updates.failedSoak !== undefined && since < updates.failedSoak.at + rollbackMs) continue;
      const service = templateOrName(unit);
      // One early crash before a long run does not mean that the service crashes often.
      const afterMs = Math.round(Math.max(crash.ranMs, at - (since ?? at)));
      if (afterMs < (seen.get(service)?.afterMs ?? Infinity))
        seen.set(service, { service, afterMs, seenAt: at });
    }
  }
  const remembered = earlier.filter(({ seenAt }) => at - seenAt < rememberMs);
  for (const usual of remembered) {
    // A decline that a soak has tolerated must not become the measure for the next soak.
    const { afterMs = Infinity } = seen.get(usual.service) ?? {};
    if (afterMs < usual.afterMs && afterMs * tolerance >= usual.afterMs)
      seen.set(usual.service, { ...usual, seenAt: at });
  }
  const kept = remembered.filter(({ service }) => !seen.has(service));
  const usualCrashes = [...seen.values(), ...kept].slice(0, maxServices);
  return usualCrashes.length === 0 ? updates : { ...updates, usualCrashes };
}

/** Whether a crash after this run time is no worse than what the unit did on the old packages. */
export function isUsualCrash(updates: PackageUpdates, unit: string, ranMs: number): boolean {
  const usual = updates.usualCrashes?.find(({ service }) => service === templateOrName(unit));
  return usual !== undefined && ranMs * tolerance >= usual.afterMs;
}
