import { defaultEncryptionLines, encryptsByDefault, tryEncryption } from './default-encryption.ts';
import type { PlannedHost } from './network.ts';
import type { Host } from './ssh-host.ts';

type Plan = Parameters<typeof encryptsByDefault>[0];

const publicAddress = '203.0.113.1';
const a = { id: 'a', shown: 'a', step: 'init', member: null } as PlannedHost;
const b = { ...a, id: 'b', shown: 'b', step: 'join' } as const;
const cluster = { servers: [], present: [], packages: [] };
const plan: Plan = {
  hosts: [a, b],
  first: a,
  cluster,
  candidates: [],
  routes: [
    { id: 'b', candidate: publicAddress, address: '203.0.113.2' },
    { id: 'b', candidate: '10.0.0.1', address: '10.0.0.2' },
  ],
  options: { settings: {} },
};
const joined = {
  ...cluster,
  present: [{ id: 'b', hostname: 'b', address: '203.0.113.2', version: '0.7.0' }],
};

test.each<[string, boolean, Partial<Plan>]>([
  ['a new cluster', true, {}],
  ['an interrupted run that is repeated with one host', true, { hosts: [a], cluster: joined }],
  ['a single host', false, { hosts: [a] }],
  ['an existing cluster', false, { first: { ...a, step: null } }],
  ['--no-encryption', false, { options: { settings: { encrypts: false } } }],
  ['--encryption, whose failure is an error', false, { options: { settings: { encrypts: true } } }],
  ['--restore', false, { options: { settings: {}, restore: 'restic.env' } }],
  ['encryption=off', false, { cluster: { ...cluster, isEncryptionTurnedOff: true } }],
])('with %s, the default applies: %s', (_, expected, changes) => {
  expect(encryptsByDefault({ ...plan, ...changes }, publicAddress)).toBe(expected);
});

test('the plan names the default only for public addresses', () => {
  const line = (...addresses: string[]): string => defaultEncryptionLines(plan, addresses).join();
  expect(line('10.0.0.1')).toBe('');
  expect(line(publicAddress)).toMatch(/addresses are public.*--no-encryption/);
  expect(line('10.0.0.1', publicAddress)).toContain(`if the cluster is at ${publicAddress}:`);
});

function encrypt(failingStep: string, isOn: boolean, calls: string[] = []) {
  const read: Host['read'] = async (step) =>
    step === 'probe'
      ? 'missing=wireguard-tools wireguard-go'
      : JSON.stringify({ encryption: { isOn, refusal: [] }, firewall: { isOn: null } });
  const change: Host['change'] = async (step, { args = [] } = {}) => {
    calls.push([step, ...args].filter(Boolean).join(' '));
    if (step === failingStep) throw new Error(`${step} has failed`);
  };
  const first = { ...a, host: { read, change, destination: { shown: 'a' } } as Host };
  return tryEncryption({
    context: { environment: {}, terminal: { isLive: false, progress() {}, printError() {} } },
    options: {},
    source: { version: '1', filesFor: () => new Map() },
    hosts: [first],
    first,
    step: () => () => {},
  });
}

test('the missing packages are installed first', async () => {
  const calls: string[] = [];
  expect(await encrypt('', true, calls)).toBeNull();
  expect(calls).toEqual([
    'install wireguard-tools wireguard-go',
    'musterctl cluster set encryption=on',
  ]);
});

test.each(['install', 'musterctl'])('a failure of %s is only a warning', async (step) => {
  expect(await encrypt(step, false)).toContain(`${step} has failed`);
});

test('a tunnel that is on but fails is an error', async () => {
  await expect(encrypt('musterctl', true)).rejects.toThrow('encryption=off');
});
