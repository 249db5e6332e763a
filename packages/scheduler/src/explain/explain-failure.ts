import { failureText, formatTimeSpan, isDown, rescheduleDelayMs } from '@muster/core';
import type { UnitSpec } from '../hosts/unit-spec.ts';
import type { Model } from '../model/model.ts';
import { answeringState, conditionOn } from '../hosts/unit-status.ts';
import { failuresOf } from '../placement/failures.ts';

/** Says in one sentence what happens to a unit that has failed on its machine, or returns null. */
export function failureNote(
  model: Model,
  { name, requirements }: UnitSpec,
  machine: string,
): string | null {
  const state = answeringState(model, name, machine);
  // systemd is still trying, or `Reschedule=` does not apply because there was no error.
  if (state === null || (state.problem === null && !isDown(state))) return null;
  if (!['failed', 'unknown'].includes(conditionOn(model, name, machine))) return null;
  const why =
    state.problem ?? failureText(state.unit, state.result ?? state.subState, state.exit ?? null);
  const failed = `it has failed on ${machine} (${why})`;
  const { reschedule } = requirements;
  if (reschedule === null) return `${failed} and stays there: it has no Reschedule=on-failure`;
  const attempts = failuresOf(model, name)?.attempts ?? 0;
  if (attempts >= reschedule.limit) {
    const times = attempts === 1 ? 'once' : `${attempts} times`;
    return `${failed} and was tried elsewhere ${times}, which is all that RescheduleLimit= allows`;
  }
  const of = reschedule.limit === Infinity ? '' : ` of ${reschedule.limit}`;
  const delay = formatTimeSpan(rescheduleDelayMs(reschedule, attempts));
  return `${failed}: attempt ${attempts + 1}${of} elsewhere comes ${delay} after the leader has seen it`;
}
