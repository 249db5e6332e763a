import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import { processActivityOf } from '@muster/core/status/activity';
import type { EventBody } from '@muster/protocol/schemas/event';

/** Whether an event only says that a sync, which runs twice a minute, has begun or ended as usual. */
export function isRoutineSyncEvent(
  event: EventBody,
  { projects }: Pick<ClusterSnapshot, 'projects'>,
): boolean {
  if (event.type !== 'unit-state' || event.reason !== null) return false;
  const { from, to, changed } = event.details;
  if (from === null || to === null || changed.includes('hash')) return false;
  const [was, is] = [processActivityOf(from), processActivityOf(to)];
  if (was === 'failed' || is === 'failed') return false;
  const service = event.unit?.replace(/\.timer$/, '.service');
  // A run changes only the sub-state of its timer.
  if (service !== event.unit && was !== is) return false;
  return projects.values().some(({ source }) => source?.unit === service);
}
