import type { Assignment } from '@muster/core/model/assignment';
import { blockingFailure, rollingUpdateOf } from '@muster/core/status/failed-change';
import { templateOrName } from '@muster/core/unit-file/unit-name';
import { blueGreenStageIn, isCoveredByEarlierSurgeCopy } from '../rolling-updates/blue-green.ts';
import { workloadOf } from '../model/workload.ts';
import { hasClients, hasFailedOn } from '../hosts/unit-status.ts';
import { isDownOn, isUp } from '../model/is-up.ts';
import type { Model } from '../model/model.ts';
import { routedCopyStopBlocker } from '../moves/ingress-machines.ts';
import type { TurnBlocker, TurnDecisionInput } from './turn-context.ts';

/**
 * Returns why an instance in a blue-green update cannot be restarted with its new file now, or null.
 * `MaxUnavailable=` does not apply, because the surge copies stand in for all instances.
 */
export function blueGreenBlocker(
  { model, changeRequests }: TurnDecisionInput,
  copy: Assignment,
): TurnBlocker | null {
  const { unit: name, machine } = copy;
  const unit = model.snapshot.units.get(name);
  const isBroken = isDownOn(model, name, machine) || hasFailedOn(model, name, machine);
  if (isBroken && !hasClients(model, name, machine)) return null;
  const requests =
    changeRequests?.get(templateOrName(name)) ?? rollingUpdateOf(model.snapshot, name)?.requests;
  const stage = (unit && blueGreenStageIn(requests, unit)) ?? 'starting';
  const isCovered = unit && isCoveredByEarlierSurgeCopy(model.snapshot, { unit, copy });
  const reason =
    (isCovered === true ? null : waitReasons[stage]) ?? routedCopyStopBlocker(model, name, machine);
  return reason === null ? null : { type: 'busy', reason };
}

/**
 * Returns a blocker for an instance that never gets its turn, because its version was abandoned. It
 * waits for its removal, so it is stuck if the remaining instances are.
 */
export function abandonedInstanceBlocker(model: Model, name: string): TurnBlocker | null {
  const { abandoned, remaining } = workloadOf(model, templateOrName(name));
  if (!abandoned.has(name)) return null;
  const reason = 'it keeps its old version, because the rollout removes it';
  const [failure] = remaining.flatMap((unit) => blockingFailure(model.snapshot, unit) ?? []);
  if (failure !== undefined)
    return { type: 'held', reason: `${reason}, but ${failure.unit} has failed` };
  const down = remaining.map((unit) => unit.name).filter((each) => !isUp(model, each));
  return { type: 'down', units: new Set(down), reason };
}

const waitReasons = {
  starting:
    'the temporary instances have to be up first, and the proxies have to load any new access rule',
  switched: 'the temporary instances get the requests, and it stays ready for a switch back',
  restarting: null,
} as const;
