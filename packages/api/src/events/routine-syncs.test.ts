import type { Project } from '@muster/core/model/project';
import type { EventBody } from '@muster/protocol/schemas/event';
import { isRoutineSyncEvent } from './routine-syncs.ts';

const projects = new Map([['shop', { source: { unit: 'sync-shop.service' } } as Project]]);

test.each([
  ['sync-shop.service', 'inactive', 'activating', true],
  ['sync-shop.service', 'activating', 'inactive', true],
  ['sync-shop.timer', 'active', 'active', true],
  ['sync-shop.service', 'activating', 'failed', false],
  ['sync-shop.service', 'failed', 'inactive', false],
  ['sync-shop.timer', 'active', 'inactive', false],
  ['sync-photos.service', 'inactive', 'activating', false],
])('%s going from %s to %s is routine: %s', (unit, from, to, isRoutine) => {
  const [before, after] = [from, to].map((activeState) => ({ activeState, subState: '' }));
  const details = { changed: ['subState'], from: before, to: after };
  const event = { type: 'unit-state', unit, reason: null, details } as unknown as EventBody;
  expect(isRoutineSyncEvent(event, { projects })).toBe(isRoutine);
});
