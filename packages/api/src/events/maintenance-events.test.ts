import type { Maintenance } from '@muster/core/model/maintenance';
import { maintenanceEvent } from './maintenance-events.ts';

const machine = `1234abcd${'1'.repeat(24)}`;
const cordoned = (reason?: string): Maintenance => ({
  machine,
  cordon: { origin: { by: 'kim@box', at: 7 }, ...(reason === undefined ? {} : { reason }) },
  modRevision: 1,
});

test.each<[string, Maintenance | null, Maintenance | null, string | null]>([
  ['cordoned', null, cordoned(), 'kim@box has cordoned machine 1234abcd'],
  [
    'cordoned for a reason',
    null,
    cordoned('new disk'),
    'kim@box has cordoned machine 1234abcd: new disk',
  ],
  ['cordoned again', cordoned(), cordoned('new disk'), null],
  ['uncordoned', cordoned(), null, 'machine 1234abcd takes new units again'],
])('%s', (_, before, after, text) => {
  const event = maintenanceEvent({ index: 0, type: 'maintenance', machine, before, after });
  expect(event?.text ?? null).toBe(text);
});
