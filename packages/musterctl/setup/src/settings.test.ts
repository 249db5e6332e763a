import type { Network } from './network.ts';
import { applySettings, planSettings } from './settings.ts';
import type { WantedSettings } from './settings-options.ts';
import type { Host } from './ssh-host.ts';

interface Given {
  /** The JSON responses of the server's musterctl, by its arguments. */
  readonly responses?: Record<string, unknown>;
  readonly failing?: string;
  /** The packages that unattended-upgrades excludes on b. */
  readonly excluded?: readonly string[];
}

/** The server a is a member, b joins, and both have unattended-upgrades. */
async function setUp(
  wanted: WantedSettings,
  { responses = {}, failing, excluded = [] }: Given = {},
) {
  const calls: string[] = [];
  const hostPlan = (id: string, step: 'join' | null) => {
    const read: Host['read'] = async (_, { args = [] } = {}) => {
      return JSON.stringify(responses[args.join(' ')] ?? { machines: [] });
    };
    const change: Host['change'] = async (name, { args = [] } = {}) => {
      calls.push([id, name, ...args].join(' '));
      if (failing !== undefined && args.includes(failing)) throw new Error('refused');
    };
    const blacklisted: readonly string[] = id === 'b' ? excluded : [];
    const facts = { id, shown: id, isUnattended: true, blacklisted };
    return { ...facts, step, host: { read, change } } as Network['first'];
  };
  const first = hostPlan('a', null);
  const changes = await planSettings({ first, hosts: [first, hostPlan('b', 'join')] }, wanted);
  const lines: string[] = [];
  const failures = await applySettings(changes, (line) => lines.push(line));
  return { failures, calls, lines, plan: changes.map(({ text }) => text).join() };
}

const updateWindow = '02:00/4h';
const installing = { machines: [], packageRollouts: [{ group: 'default', install: 'security' }] };
const webhook = { url: 'https://chat.test/SECRET', format: undefined };

test('without options, a cluster that installs no updates keeps unattended-upgrades', async () => {
  expect((await setUp({})).calls).toEqual([]);
});

test('unattended-upgrades is turned off only after muster has taken over', async () => {
  const set = 'a musterctl updates set window=02:00/4h install=all';
  expect((await setUp({ updateWindow })).calls).toEqual([
    set,
    'a turn-off-unattended-upgrades',
    'b turn-off-unattended-upgrades',
  ]);
  expect(await setUp({ updateWindow }, { failing: 'updates' })).toMatchObject({
    calls: [set],
    failures: ['OS updates: refused'],
  });
});

test('what unattended-upgrades has excluded is held before muster installs anything', async () => {
  const excluded = ['nginx-common', 'nginx-full'];
  const { calls, plan } = await setUp({ updateWindow }, { excluded });
  expect(plan).toContain('hold what it excludes on b: nginx-common, nginx-full');
  expect(calls[0]).toBe('b hold nginx-common nginx-full');
  const failed = await setUp({ updateWindow }, { excluded, failing: 'nginx-full' });
  expect(failed.calls).toEqual(['b hold nginx-common nginx-full']);
});

test('chosen settings of updates, and machines of other groups, stay as they are', async () => {
  const updates = { ...installing, machines: [{ machine: 'a', group: 'db' }] };
  expect((await setUp({ updateWindow }, { responses: { updates } })).calls).toEqual([
    'a musterctl updates set window=02:00/4h',
    'b turn-off-unattended-upgrades',
  ]);
});

test('a host that joins a cluster with updates does not install its own', async () => {
  const { calls } = await setUp({}, { responses: { updates: installing } });
  expect(calls).toEqual(['b turn-off-unattended-upgrades']);
});

test('a webhook that fails its test does not prevent the other settings', async () => {
  const { calls, failures } = await setUp({ webhook, updateWindow }, { failing: '--test' });
  expect(failures).toEqual(['alerts: refused']);
  expect(calls.join()).toMatch(/notify set.*updates set/);
  expect(calls.join()).not.toContain('SECRET');
});

test('a proxy that shares its project is not applied without the other units', async () => {
  const units = ['keepalived.service', 'proxy.service'].map((name) => ({ name, project: 'proxy' }));
  const certificates = { authority: 'letsencrypt', root: undefined };
  await expect(
    setUp({ certificates }, { responses: { 'list-unit-files': units } }),
  ).rejects.toThrow('nothing was changed');
});

test('in a cluster that encrypts, the step is named for the new hosts', async () => {
  const wanted = { encrypts: true, extendsEncryption: true } as const;
  const { failures } = await setUp(wanted, { failing: 'encryption=on' });
  expect(failures).toEqual([
    expect.stringMatching(/^encryption for the new hosts: refused\n.*NAT.*encryption=off/),
  ]);
});
