import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { StoreUnavailableError } from '@muster/core/runtime/errors';
import { VirtualClock } from '@muster/core/testing/virtual-clock';
import type { TunnelPolicy } from './policy-source.ts';
import { TunnelController } from './tunnel-controller.ts';

const peer = (n: number) => ({
  machine: `m${n}`,
  address: `192.0.2.${n}`,
  publicKey: `k${n}`,
  since: 1,
});
const on: TunnelPolicy = {
  isOn: true,
  chosenAt: 10,
  stage: 'require',
  peers: [peer(1), peer(2)],
  modRevision: 20,
};
const off: TunnelPolicy = { ...on, isOn: false, stage: 'off', peers: [] };
const encrypted = { kernel: 'require m2', startsUnits: true };
let stateDirectory: string;

/** Runs the first pass of a new musterd on m1. */
async function boot(
  stored: TunnelPolicy | null | 'unread',
  {
    isOnHold = false,
    fails = false,
    hasReadAssignments = stored !== 'unread',
    revision = 100,
    members = ['m1', 'm2'],
  } = {},
) {
  let kernel = 'untouched';
  const controller = new TunnelController({
    settings: {
      snapshot: () => {
        if (stored === 'unread') throw new StoreUnavailableError('etcd is down');
        return {
          records: new Map(stored === null ? [] : [['encryption', stored]]),
          unreadable: [],
        };
      },
      onChange: () => () => undefined,
      isCompleteTo: async () => true,
    },
    isStoreCurrent: () => !isOnHold,
    mayBeMember: (id) => members.includes(id),
    storeRevision: () => revision,
    hasReadAssignments: () => hasReadAssignments,
    stateDirectory,
    host: {
      check: async () => null,
      ensureKey: async () => 'k1',
      apply: async ({ stage, peers }) => {
        if (fails) throw new Error('wg is missing');
        return (kernel = `${stage} ${peers.map(({ machine }) => machine).join()}`);
      },
      describe: async () => kernel,
      remove: async () => void (kernel = 'removed'),
    },
    probe: async () => true,
    machine: () => ({ id: 'm1', address: '192.0.2.1' }),
    hasAgent: true,
    clock: new VirtualClock(),
    log: { debug: jest.fn(), info: jest.fn(), warn: jest.fn(), error: jest.fn() },
  });
  expect(controller.isReady()).toBe(false);
  const stop = new AbortController();
  const running = controller.run(() => undefined, stop.signal);
  stop.abort();
  await running;
  return { kernel, startsUnits: controller.isReady() };
}

beforeEach(() => {
  stateDirectory = mkdtempSync(join(tmpdir(), 'tunnel-'));
});
afterEach(() => rmSync(stateDirectory, { recursive: true }));

test('while it is off, units start with and without etcd, and no file is written', async () => {
  for (const stored of [null, off, 'unread'] as const)
    expect((await boot(stored)).startsUnits).toBe(true);
  expect(readdirSync(stateDirectory)).toEqual([]);
});

test('a machine that has just joined waits for the setting, and until it is a peer', async () => {
  expect((await boot('unread', { hasReadAssignments: true })).startsUnits).toBe(false);
  expect(await boot({ ...on, peers: [peer(2)] })).toEqual({ ...encrypted, startsUnits: false });
  expect(await boot(on)).toEqual(encrypted);
});

test('a failing tunnel holds units back only after the probes, and also at the next boot', async () => {
  expect((await boot({ ...on, stage: 'accept' }, { fails: true })).startsUnits).toBe(true);
  expect((await boot(on, { fails: true })).startsUnits).toBe(false);
  expect(await boot('unread')).toEqual(encrypted);
});

test('with a damaged file, units wait for etcd', async () => {
  writeFileSync(join(stateDirectory, 'tunnel.json'), '{');
  expect(await boot('unread')).toEqual({ kernel: 'untouched', startsUnits: false });
  expect(await boot(on)).toEqual(encrypted);
});

test('only a later choice ends encryption', async () => {
  await boot(on);
  for (const backup of [null, { ...off, chosenAt: 5 }, { ...on, stage: 'accept' as const }])
    expect(await boot(backup)).toEqual(encrypted);
  expect(await boot({ ...off, chosenAt: 30 })).toEqual({ kernel: 'removed', startsUnits: true });
  expect(readdirSync(stateDirectory)).toEqual([]);
});

test('off also works in a store whose revisions have begun anew', async () => {
  await boot(on);
  expect((await boot({ ...off, chosenAt: 3 }, { revision: 4 })).kernel).toBe('removed');
});

test('a peer that a backup lacks stays during the hold, and afterwards while it is a member', async () => {
  await boot({ ...on, peers: [1, 2, 3].map(peer) });
  expect((await boot(on, { isOnHold: true })).kernel).toBe('require m2,m3');
  expect((await boot(on, { members: ['m3'] })).kernel).toBe('require m2,m3');
  expect(await boot(on)).toEqual(encrypted);
});

test('during the hold, an entry in the backup does not displace a newer one', async () => {
  await boot({ ...on, peers: [peer(1), { ...peer(3), address: peer(2).address, since: 30 }] });
  expect((await boot(on, { isOnHold: true })).kernel).toBe('require m3');
});
