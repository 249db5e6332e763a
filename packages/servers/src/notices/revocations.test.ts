import type { IdentityView } from '@muster/core/interfaces/access';
import type { Restore } from '@muster/core/recovery/restore';
import { parseRecord } from '@muster/core/text/json-fields';
import { readRevocations } from './revocation-file.ts';
import { oldMachines } from './server-rounds.ts';

test('a worker that the restore has revoked gets the notice, as it may be a server by now', () => {
  const ids = ['promoted', 'forgotten'];
  const machines = ids.map((id, n) => ({ id, role: 'worker', address: `10.0.0.${n + 1}` }));
  const restore = { machines, revocations: { carried: ['promoted'] } } as unknown as Restore;
  const holders = new Map(ids.map((id) => [id, { revoked: { by: 'root' } }]));
  const view = { holders: () => holders } as unknown as IdentityView;
  expect(oldMachines(restore, view)).toEqual([{ id: 'promoted', address: '10.0.0.1' }]);
});

test('a revocation is ignored if no generation could follow it', () => {
  const revocations = [7, 2 ** 32 - 1].map((generation) => ({ name: 'bob', generation }));
  expect(parseRecord(JSON.stringify({ revocations }), readRevocations)).toMatchObject({
    record: [{ name: 'bob', generation: 7 }],
  });
});
