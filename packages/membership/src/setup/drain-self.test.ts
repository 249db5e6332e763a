import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { EtcdConnection } from './connection.ts';
import { drainSelf } from './drain-self.ts';
import type { Setup } from './setup.ts';

const runtime = mkdtempSync(join(tmpdir(), 'muster-drain-'));
/** The units that the leader has placed on the machine. */
let placed: object[] = [];
const api = createServer((_, res) => {
  res.setHeader('Content-Type', 'application/json').end(JSON.stringify({ units: placed }));
});
beforeAll(() => once(api.listen(join(runtime, 'muster.sock')), 'listening'));
afterAll(async () => {
  await once(api.close(), 'close');
  rmSync(runtime, { recursive: true });
});

/** Drains a machine of a restored cluster, in which `w1` keeps a unit. */
function drain(id: string, hold: string, isForced = false): Promise<void> {
  const copy = { unit: 'api.service', machine: 'w1', bootId: 'b', kept: {} };
  const snapshot = {
    restore: { hold },
    machines: new Map([['w1', { bootId: 'b' }]]),
    states: new Map([[copy.unit, new Map([['w1', copy]])]]),
  };
  const setup = { facts: { id }, config: { runtime, api: { listen: [] } } };
  const connection = {
    registry: { units: { cluster: async () => ({ snapshot: () => snapshot }) } },
    roster: { beginDeparture: () => Promise.reject(new Error('the drain begins')) },
  };
  return drainSelf(setup as unknown as Setup, connection as unknown as EtcdConnection, {
    limitMs: Infinity,
    isForced,
  });
}

test('a machine does not leave with a kept unit, whose file nobody else has', async () => {
  placed = [];
  await expect(drain('w1', 'over')).rejects.toThrow(/api\.service.*accept --save/);
  await drain('w2', 'over');
});

test('during the hold it asks for no drain, which would not end', async () => {
  placed = [{ unit: 'web.service' }];
  await expect(drain('w2', 'held')).rejects.toThrow('"musterctl accept"');
  await expect(drain('w2', 'over')).rejects.toThrow('the drain begins');
});

test('with --force, a kept unit does not keep the others from moving first', async () => {
  placed = [{ unit: 'web.service' }];
  await expect(drain('w1', 'over', true)).rejects.toThrow('the drain begins');
});
