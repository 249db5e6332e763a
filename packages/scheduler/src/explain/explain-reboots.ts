import type { Explainer } from '@muster/core';
import type { Model } from '../model/model.ts';
import { decideReboots } from '../reboots/decide-reboots.ts';

/** Explains what each reboot waits for, by deciding as a newly elected leader would. */
export function explainReboots(
  model: Model,
  { at, members }: Parameters<Explainer['reboots']>[1],
): ReturnType<Explainer['reboots']> {
  const context = {
    model,
    at,
    members: () => members,
    hasLasted: () => false,
    givenUp: [],
    tried: new Set<string>(),
  };
  return new Map(
    decideReboots(context).map(({ id, task, next, why }) => [
      id,
      { why, isWaiting: (next ?? task).state === 'waiting' },
    ]),
  );
}
