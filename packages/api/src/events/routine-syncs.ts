import type { ClusterSnapshot } from '@muster/core';
import type { EventBody } from '@muster/protocol';

/** Whether an event only says that a sync, which runs twice a minute, has begun or ended as usual. */
export function isRoutineSyncEvent(
  event: EventBody,
  { projects }: Pick<ClusterSnapshot, 'projects'>,
): boolean {
  if (event.type !== 'unit-state' || event.reason !== null) return false;
  const { from, to, changed } = event.details;
  if (from === null || to === null || changed.includes('hash')) return false;
  if (from.activeState === 'failed' || to.activeState === 'failed') return false;
  const service = event.unit?.replace(/\.timer$/, '.service');
  // A timer that stops or starts changes its active state, and a run changes only its sub-state.
  if (service !== event.unit && from.activeState !== to.activeState) return false;
  return [...projects.values()].some(({ source }) => source?.unit === service);
}
