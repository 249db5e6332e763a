import type { Assignment } from '@muster/core/model/assignment';
import type { Unit } from '@muster/core/model/unit';
import { availableLastHealthyVersion } from '@muster/core/status/failed-change';
import { templateOrName } from '@muster/core/unit-file/unit-name';
import { missingReachOf } from '@muster/core/status/proxy-reach';
import { hasReachedDesiredState } from '../hosts/unit-status.ts';
import { workloadOf } from '../model/workload.ts';
import { areNewRulesLoaded } from '../rolling-updates/blue-green.ts';
import { watchesInParallel } from '../rolling-updates/faults.ts';
import type { TurnDecisionInput } from './turn-context.ts';

/**
 * Whether a rolling update goes on although this updated copy has not been up for `MinReadySec=`.
 *
 * That needs a version to return to, because all instances may have the new one before the first
 * crashes. A restart with the same file has none, and so waits for each instance.
 */
export function letsNextInstanceGo(
  { model, canaries }: TurnDecisionInput,
  unit: Unit,
  copy: Assignment,
): boolean {
  const { snapshot } = model;
  const group = templateOrName(unit.name);
  if (!watchesInParallel(model, copy) || canaries?.has(group) === true) return false;
  if ((availableLastHealthyVersion(snapshot, unit) ?? unit.hash) === unit.hash) return false;
  const address = snapshot.addresses.get(unit.name)?.get(copy.machine);
  if (address?.isUp !== true || !hasReachedDesiredState(model, unit.name, copy.machine))
    return false;
  if (missingReachOf(model.snapshot, copy) !== null) return false;
  return areNewRulesLoaded(model, workloadOf(model, group).waiting, [{ address }]);
}
