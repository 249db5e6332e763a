import type { PlacementChange } from '@muster/core/interfaces/leadership';
import type { Log } from '@muster/core/runtime/log';
import { SetsByKey } from '../collections/sets-by-key.ts';

const unitsPerLine = 100;

/**
 * Logs one line for each assignment. The first assignments of a large launch share lines, which
 * spares musterd and journald thousands of them. Their reasons are in the records and events.
 */
export function logPlacementChanges(
  log: Pick<Log, 'info'>,
  changes: readonly PlacementChange[],
): void {
  const launched = new SetsByKey();
  for (const { unit, assign, withdraw, placementRevision } of changes) {
    for (const { machine, role, desiredState, reason } of assign) {
      if (changes.length > unitsPerLine && placementRevision === 0)
        launched.set(machine, unit, true);
      else log.info({ unit, machine, role, desiredState, reason }, 'assigned');
    }
    for (const { machine, reason } of withdraw) log.info({ unit, machine, reason }, 'withdrawn');
  }
  for (const [machine, [...names]] of launched.sets) {
    while (names.length > 0)
      log.info({ machine, units: names.splice(0, unitsPerLine) }, 'assigned');
  }
}
