import { rollingChangeOf, templateOrName } from '@muster/core';
import type { Assignment } from '@muster/core';
import { blueGreenStageIn } from '../changes/blue-green.ts';
import { workloadOf } from '../model/workload.ts';
import { hasClients, hasFailedOn } from '../hosts/unit-status.ts';
import { isDownOn } from '../model/is-up.ts';
import { routedCopyStopBlocker } from '../moves/entry-machines.ts';
import type { TurnBlocker, TurnDecisionInput } from './turn-context.ts';

/**
 * Returns why an instance in a blue-green update cannot be restarted with its new file now, or null.
 * `MaxUnavailable=` does not apply, because the surge copies stand in for all instances.
 */
export function blueGreenBlocker(
  { model, changeRequests }: TurnDecisionInput,
  { unit: name, machine }: Assignment,
): TurnBlocker | null {
  const unit = model.snapshot.units.get(name);
  if (workloadOf(model, templateOrName(name)).abandoned.has(name))
    return { type: 'busy', reason: 'it keeps its old version, because the rollout removes it' };
  const isBroken = isDownOn(model, name, machine) || hasFailedOn(model, name, machine);
  if (isBroken && !hasClients(model, name, machine)) return null;
  const requests =
    changeRequests?.get(templateOrName(name)) ?? rollingChangeOf(model.snapshot, name)?.requests;
  const reason =
    waitReasons[(unit && blueGreenStageIn(requests, unit)) ?? 'starting'] ??
    routedCopyStopBlocker(model, name, machine);
  return reason === null ? null : { type: 'busy', reason };
}

const waitReasons = {
  starting:
    'the surge copies have to be up first, and the proxies have to load any new access rule',
  switched: 'the surge copies get the requests, and it stays ready for a switch back',
  restarting: null,
} as const;
