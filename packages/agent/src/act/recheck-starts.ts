import type { Systemd } from '@muster/core';
import { isUp } from '../decide/is-up.ts';
import type { UnitInput } from '../decide/unit-task.ts';
import { isStartRequested } from '../decide/requested-start.ts';
import { byName } from './pass-inputs.ts';

/**
 * Reads the units again that are to be started and seem to be up. The list of all units can be too
 * old to show that a unit is stopping, and the request would then be lost.
 */
export async function recheckStarts(
  inputs: readonly UnitInput[],
  systemd: Pick<Systemd, 'findUnits'>,
): Promise<readonly UnitInput[]> {
  const doubtful = new Set(inputs.filter(isDoubtful));
  if (doubtful.size === 0) return inputs;
  const found = byName(await systemd.findUnits([...doubtful].map(({ unit }) => unit)));
  return inputs.map((input) =>
    doubtful.has(input) ? { ...input, loaded: found.get(input.unit) ?? null } : input,
  );
}

function isDoubtful({ assignment, checkpoint, loaded }: UnitInput): boolean {
  // A pending start has been carried out if the unit was up since, even if it has ended by now.
  if (checkpoint?.pending === 'start') return false;
  return isStartRequested(assignment, checkpoint) && isUp(loaded);
}
