import { installEverywhere, leftOutWarnings } from './install-packages.ts';
import type { PlannedHost } from './network.ts';
import { HostError } from './ssh-host.ts';
import type { Host } from './ssh-host.ts';

function install(optionalPackages: string[], change: Host['change'], progress: string[] = []) {
  const host = { change } as Host;
  return installOn([{ shown: 'd', host, member: null, packages: [], optionalPackages }], progress);
}

function installOn(hosts: Partial<PlannedHost>[], progress: string[] = []) {
  return installEverywhere({
    context: { environment: {}, terminal: { isLive: false, progress() {}, printError() {} } },
    options: {},
    source: { version: '1', filesFor: () => new Map() },
    hosts: hosts as PlannedHost[],
    step: () => (line) => void progress.push(line),
  });
}

test("a package that is left out is named with the remedy, and apt's output is not shown", async () => {
  const progress: string[] = [];
  const lines = [
    'setup: running apt',
    'Reading',
    'left-out=old:E: Unable to locate package old',
    'Unpacking',
  ];
  const change: Host['change'] = async (_, options) => {
    for (const line of lines) options?.onLine?.(line);
  };

  const leftOut = await install(['old', 'new'], change, progress);

  expect(leftOutWarnings(leftOut, [{ shown: 'a' }, { shown: 'd' }])).toEqual([
    'd lacks old, which cannot be installed: E: Unable to locate package old',
    expect.stringContaining('musterctl setup a d --install NAME'),
  ]);
  expect(progress).toEqual([expect.stringMatching(/^running apt \(\d+ s\)$/)]);
});

test('a silent installation shows that time passes, until it ends', async () => {
  jest.useFakeTimers();
  const progress: string[] = [];
  await install(['nodejs'], async () => jest.advanceTimersByTime(10_000), progress);
  jest.advanceTimersByTime(10_000);
  jest.useRealTimers();
  expect(progress).toEqual(['installing (5 s)', 'installing (10 s)']);
});

test('a dead mirror stops setup, unless only rsync is missing', async () => {
  const fail = () => Promise.reject(new HostError('d: no mirror', 1));
  await expect(install(['rsync', 'nodejs'], fail)).rejects.toThrow('no mirror');
  expect(await install(['rsync'], fail)).toMatchObject([{ name: 'rsync' }]);
});

test.each([
  ['{ "leader": { "machine": "a" } }', 'b c a'],
  ['{ "leader": null }', 'a b c'],
  ['no answer', 'a b c'],
])('with the status %s, members are upgraded in the order %s', async (status, expected) => {
  const order: string[] = [];
  const hosts = ['a', 'b', 'c'].map((id) => ({
    id,
    host: {
      read: async () => status,
      change: async (step: string) => step === 'upgrade' && order.push(id),
    } as unknown as Host,
    member: 'damaged' as const,
    isUpgrading: false,
    installsMuster: true,
    packages: [],
    optionalPackages: [],
  }));
  await installOn(hosts);
  expect(order.join(' ')).toBe(expected);
});
