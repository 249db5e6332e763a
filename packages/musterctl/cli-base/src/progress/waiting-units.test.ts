import { findAwaitedOwnService } from './waiting-units.ts';

const orders = new Map([
  ['job.service', 'Before=cache.service'],
  ['db.service', 'After=job.service web.service'],
  ['web.service', 'After=network.target db.service'],
]);
const client = { unit: async (name: string) => ({ file: `[Unit]\n${orders.get(name) ?? ''}\n` }) };

test.each([
  ['job.service', 'db.service', 'job.service'],
  ['job.service', 'web.service', 'job.service'],
  ['job.service', 'cache.service', 'job.service'],
  ['job.service', 'other.service', null],
  ['ci-runner.service', 'web.service', null],
])('a command in %s finds that %s waits for %s', async (own, unit, expected) => {
  const units = new Set(['system.slice', own]);
  expect(await findAwaitedOwnService(client, units, [unit])).toBe(expected);
});
