import type { Explainer } from '@muster/core';
import type { Model } from '../model/model.ts';
import { decideReboots } from '../reboots/decide-reboots.ts';

/** See `Explainer.reboots`. It decides as a leader does that has just been elected. */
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
