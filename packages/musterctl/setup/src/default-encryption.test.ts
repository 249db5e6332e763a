import {
  declineEncryption,
  defaultEncryptionLines,
  encryptsByDefault,
  joinEncrypted,
} from './default-encryption.ts';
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
const old = { ...a, step: null };
const clear = { ...cluster, isEncrypted: false };
const grows = { first: old, hosts: [old, b], cluster: clear };
const refused = { ...joined, isEncrypted: false, isEncryptionRefused: true };
const two = joined.present.flatMap((machine) => [machine, { ...machine, id: a.id }]);
const grown = { first: old, hosts: [old, { ...b, step: null }], cluster: refused };

test.each<[string, boolean, Partial<Plan>]>([
  ['a new cluster', true, {}],
  ['an interrupted run that is repeated with one host', true, { hosts: [a], cluster: joined }],
  ['a single host', false, { hosts: [a] }],
  ['a single host that grows', true, grows],
  [
    'a larger cluster that grows',
    false,
    { ...grown, hosts: [...grown.hosts, b], cluster: { ...clear, present: two } },
  ],
  ['a second run after its tunnel has failed', true, grown],
  [
    'an upgrade after that',
    false,
    {
      ...grown,
      hosts: [
        { ...old, installsMuster: true },
        { ...b, step: null },
      ],
    },
  ],
  ['no new host', false, { ...grown, cluster: { ...refused, isEncryptionRefused: false } }],
  ['a member that is not named', false, { ...grown, hosts: [old] }],
  ['a cluster that could not be read', false, { ...grows, cluster }],
  [
    'a cluster that encrypts already',
    false,
    { ...grows, cluster: { ...clear, isEncrypted: true } },
  ],
  ['--no-encryption', false, { options: { settings: { encrypts: false } } }],
  ['--encryption', false, { options: { settings: { encrypts: true } } }],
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

function hostWith(encryption: object, calls: string[], failingStep = ''): Host {
  const read: Host['read'] = async (step, { args = [] } = {}) => {
    if (args.includes('set')) calls.push(args.join(' '));
    return step === 'probe'
      ? 'missing=wireguard-tools wireguard-go'
      : JSON.stringify({ encryption: { refusal: [], ...encryption }, firewall: { isOn: null } });
  };
  const change: Host['change'] = async (step, { args = [] } = {}) => {
    calls.push([step, ...args].filter(Boolean).join(' '));
    if (step === failingStep) throw new Error(`${step} has failed`);
  };
  return { read, change, destination: { shown: 'a' } } as Host;
}

function encrypt(failingStep: string, isOn: boolean, calls: string[] = [], soaking: string[] = []) {
  const first = { ...a, host: hostWith({ isOn }, calls, failingStep) };
  return joinEncrypted(
    {
      context: { environment: {}, terminal: { isLive: false, progress() {}, printError() {} } },
      options: {},
      cluster: { servers: [], present: [], packages: [], soaking },
      source: { version: '1', filesFor: () => new Map() },
      hosts: [first],
      first,
      step: () => () => {},
    },
    async () => void calls.push('join'),
  );
}

test('the missing packages are installed first', async () => {
  const calls: string[] = [];
  await encrypt('', true, calls);
  expect(calls).toEqual([
    'install wireguard-tools wireguard-go',
    'join',
    'musterctl cluster set encryption=on',
  ]);
});

test('a machine that soaks an OS update gets no packages', async () => {
  const calls: string[] = [];
  await expect(encrypt('', false, calls, [a.id])).rejects.toThrow('is soaking an OS update');
  expect(calls).toEqual([]);
});

test.each(['install', 'musterctl'])('a failure of %s names the flag', async (step) => {
  await expect(encrypt(step, false)).rejects.toThrow(
    new RegExp(`--no-encryption[^]*${step} has failed`),
  );
});

test('a tunnel that is on but fails names the setting', async () => {
  await expect(encrypt('musterctl', true)).rejects.toThrow('encryption=off');
});

test.each([
  [{ isOn: null }, ['cluster set encryption=off']],
  [{ isOn: false, refusal: ['no UDP'] }, ['cluster set encryption=off']],
  [{ isOn: false }, []],
  [{ isOn: true }, []],
])('with %j, --no-encryption runs %j', async (encryption, expected) => {
  const calls: string[] = [];
  await declineEncryption(hostWith(encryption, calls));
  expect(calls).toEqual(expected);
});
