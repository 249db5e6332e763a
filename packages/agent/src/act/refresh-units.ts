import type { Systemd } from '@muster/core';
import { isUp } from '../decide/is-up.ts';
import { isHealthRestartDue, isStartRequested } from '../decide/requested-start.ts';
import type { UnitInput } from '../decide/unit-task.ts';
import { indexUnitsByName } from './pass-inputs.ts';

/**
 * Asks systemd again about units that should be started but seem to be up. The list of all units
 * may be too stale to show that one is stopping, and its start would then be lost. Also reads the
 * current invocation id of units with a pending restart, or with a restart for being unhealthy.
 */
export async function refreshUnitsBeforeStart(
  all: readonly UnitInput[],
  systemd: Pick<Systemd, 'findUnits' | 'runs'>,
): Promise<readonly UnitInput[]> {
  const inputs = await withRuns(all, systemd);
  const doubtful = new Set(inputs.filter(isDoubtful));
  if (doubtful.size === 0) return inputs;
  const found = indexUnitsByName(await systemd.findUnits([...doubtful].map(({ unit }) => unit)));
  return inputs.map((input) =>
    doubtful.has(input) ? { ...input, loaded: found.get(input.unit) ?? null } : input,
  );
}

async function withRuns(
  inputs: readonly UnitInput[],
  systemd: Pick<Systemd, 'runs'>,
): Promise<readonly UnitInput[]> {
  const named = inputs
    .filter((input) => isHealthRestartDue(input) || input.checkpoint?.pending === 'restart')
    .flatMap(({ loaded }) => loaded ?? []);
  if (named.length === 0) return inputs;
  const runs = await systemd.runs(named);
  return inputs.map((input) => {
    const run = runs.get(input.unit);
    return run === undefined ? input : { ...input, invocationId: run.invocationId };
  });
}

function isDoubtful({ assignment, checkpoint, loaded }: UnitInput): boolean {
  // A pending start counts as done if the unit has been up since, even if it has ended by now.
  if (checkpoint?.pending === 'start') return false;
  return isStartRequested(assignment, checkpoint) && isUp(loaded);
}
