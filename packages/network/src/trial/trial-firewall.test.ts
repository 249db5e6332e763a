import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { AgentSnapshot } from '@muster/core/interfaces/agent-registry';
import { StoreUnavailableError } from '@muster/core/runtime/errors';
import { createClock } from '@muster/host/runtime/clock';
import type { TrialPolicy } from './rules.ts';
import { TrialFirewall } from './trial-firewall.ts';

const policy = { allow: ['192.0.2.0/24'], members: ['10.0.0.1'] };
const openTrial = { id: 'r', at: 1, isTrial: true } as const;
let stateDirectory: string;
let stored: Pick<AgentSnapshot, 'restore'> | 'offline';
let machines: Map<string, { address: string }>;
let loaded: TrialPolicy | null;
let problem: string | null;

function snapshot(): Pick<AgentSnapshot, 'restore'> {
  if (stored === 'offline') throw new StoreUnavailableError('etcd is down');
  return stored;
}

function boot(): TrialFirewall {
  loaded = null;
  return new TrialFirewall({
    agent: { snapshot, onChange: () => undefined },
    machines: {
      snapshot: () => ({ ...snapshot(), records: machines, unreadable: [] }),
      onChange: () => () => undefined,
      isCompleteTo: async () => true,
    },
    host: {
      probe: async () => problem,
      load: async (next) => void (loaded = next),
      areLoaded: async () => loaded !== null,
      remove: async () => void (loaded = null),
    },
    stateDirectory,
    clock: createClock(),
    log: { debug: jest.fn(), info: jest.fn(), warn: jest.fn(), error: jest.fn() },
  });
}

beforeEach(() => {
  stateDirectory = mkdtempSync(join(tmpdir(), 'trial-'));
  stored = { restore: { ...openTrial, allowOutgoing: policy.allow } };
  machines = new Map([['m1', { address: '10.0.0.1' }]]);
  problem = null;
});
afterEach(() => rmSync(stateDirectory, { recursive: true }));

test.each([{}, { restore: openTrial }, 'offline'] as const)('%j needs no rules', async (state) => {
  stored = state;
  const firewall = boot();
  expect(firewall.isReady()).toBe(true);
  await firewall.enforce();
  expect(loaded).toBeNull();
});

test('units wait while the rules cannot be loaded, and the error has the remedy', async () => {
  problem = 'nft is missing';
  const firewall = boot();
  await expect(firewall.enforce()).rejects.toThrow(/nft is missing.*--allow-outgoing any/);
  expect(firewall.isReady()).toBe(false);
  problem = null;
  await firewall.enforce();
  expect([firewall.isReady(), loaded]).toEqual([true, policy]);
});

test.each(['offline', {}] as const)('a boot that reads %j keeps the rules', async (state) => {
  await boot().enforce();
  stored = state;
  const firewall = boot();
  expect(firewall.isReady()).toBe(false);
  await firewall.enforce();
  expect(loaded).toEqual(policy);
});

test('a damaged file allows nothing', async () => {
  writeFileSync(join(stateDirectory, 'trial.json'), '{');
  stored = 'offline';
  await boot().enforce();
  expect(loaded).toEqual({ allow: [], members: [] });
});

test('a new machine is added, an absent one stays, and flushed rules come back', async () => {
  const firewall = boot();
  await firewall.enforce();
  machines = new Map([['m2', { address: '10.0.0.2' }]]);
  await firewall.enforce();
  loaded = null;
  await firewall.enforce();
  expect(loaded).toEqual({ ...policy, members: ['10.0.0.1', '10.0.0.2'] });
});

test('a real restore removes the rules', async () => {
  const firewall = boot();
  await firewall.enforce();
  stored = { restore: { id: 'real', at: 2 } };
  await firewall.enforce();
  expect([loaded, readdirSync(stateDirectory)]).toEqual([null, []]);
});
