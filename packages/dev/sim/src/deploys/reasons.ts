import type { RolloutBody } from '@muster/protocol/bodies';
import { dataUnit, isFailure, jobUnit, secretOf } from './folder.ts';
import type { Version } from './folder.ts';
import type { DeploysRig } from './rig.ts';

export interface StuckRollout {
  readonly rig: DeploysRig;
  readonly rollout: RolloutBody;
  readonly wanted: ReadonlyMap<string, Version>;
  /** The units of the last completed revision. */
  readonly completed: ReadonlyMap<string, Version>;
}

/** Whether a version cannot come up, whatever muster does. */
export function isHopeless(rig: DeploysRig, version: Version): boolean {
  if (version.flaw === 'needs a secret') return !rig.secrets.has(secretOf(version));
  return version.flaw !== null;
}

/** Whether `why` names a unit that really cannot come up. */
export function isTrueCause({ rig, rollout: { stuckAt, why }, wanted }: StuckRollout): boolean {
  const unit = stuckAt?.unit ?? '';
  const version = wanted.get(unit);
  if (version === undefined || why?.includes(unit) !== true) return false;
  return isHopeless(rig, version) || rig.interrupted.has(version.number);
}

interface Refusal {
  /** The summary of a run counts the refusal under this name. */
  readonly name: string;
  readonly pattern: RegExp;
  readonly isTrue: (stuck: StuckRollout, captured: string) => boolean;
}

/** The sentences of `notUndone` are read as a user reads them. Any other one is a violation. */
const refusals: readonly Refusal[] = [
  {
    name: 'the job has failed',
    pattern: /^it goes on when migrate\.service has succeeded$/,
    isTrue: ({ rig, wanted }) => {
      const job = wanted.get(jobUnit);
      if (job === undefined) return false;
      return rig.interrupted.has(job.number) || (job.flaw !== null && rig.begun.has(job.number));
    },
  },
  {
    name: 'a secret is not set',
    pattern: /^it goes on when the secret (\w+) is set$/,
    isTrue: ({ rig, wanted }, secret) =>
      wanted.values().some((each) => secretOf(each) === secret && isHopeless(rig, each)),
  },
  {
    name: 'there is no room',
    pattern: /^no unit has failed$|^it goes on when each unit can run/,
    isTrue: ({ rig, wanted }) =>
      wanted.values().some(({ flaw }) => flaw === 'has no room') &&
      !wanted.values().some((each) => isFailure(each) && rig.begun.has(each.number)),
  },
  {
    name: 'the data may be converted',
    pattern: /does not allow downgrading db\.service$/,
    isTrue: ({ wanted, completed }) =>
      completed.has(dataUnit) && wanted.get(dataUnit)?.number !== completed.get(dataUnit)?.number,
  },
];

/** Returns the name of the reason for which the rollout is not rolled back, or null if it is false. */
export function trueRefusalOf(stuck: StuckRollout): string | null {
  for (const { name, pattern, isTrue } of refusals) {
    const match = pattern.exec(stuck.rollout.notUndone ?? '');
    if (match !== null && isTrue(stuck, match[1] ?? '')) return name;
  }
  return null;
}
