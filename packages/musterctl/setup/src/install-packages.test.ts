import { installEverywhere, leftOutWarnings } from './install-packages.ts';
import type { PlannedHost } from './network.ts';
import { HostError } from './ssh-host.ts';
import type { Host } from './ssh-host.ts';

function install(optionalPackages: string[], change: Host['change'], progress: string[] = []) {
  const plan: Partial<PlannedHost> = {
    shown: 'd',
    host: { change } as Host,
    member: null,
    packages: [],
    optionalPackages,
  };
  return installEverywhere({
    context: { environment: {}, terminal: { isLive: false, progress() {}, printError() {} } },
    options: {},
    source: { version: '1', filesFor: () => new Map() },
    hosts: [plan as PlannedHost],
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
