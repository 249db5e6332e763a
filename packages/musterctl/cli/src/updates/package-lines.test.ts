import type { OsUpdatesBody } from '@muster/protocol/bodies';
import { packageLines } from './package-lines.ts';

const hourMs = 3_600_000;

function row(machine: string, state: 'ready' | 'booted'): OsUpdatesBody['machines'][number] {
  const changes = [{ name: 'libc6', from: '1', to: '2\u001B[2J', isSecurity: true }];
  const unknown = { bootId: null, task: null, since: null, version: null, nextVersion: null };
  const rest = { ...unknown, moved: 0, of: 0, why: null, problem: null };
  const packages = { state, changes, keptBack: ['held'], error: null };
  return { ...rest, machine, hostname: machine, group: 'default', state: 'waiting', packages };
}

test('a soak shows its packages, its end, when the others follow, and what it leaves out', () => {
  const times = { soakEndsAt: 3 * hourMs, othersFollowAt: 25 * hourMs };
  const canary = {
    machine: 'a',
    packages: { libc6: '2', locales: '2' },
    sources: { libc6: 'glibc', locales: 'glibc' },
    notExercised: ['db.service'],
    failure: null,
  };
  const settings = { group: 'default', install: 'all', soakMs: 2 * hourMs, frozenAt: 0 } as const;
  const body: OsUpdatesBody = {
    revision: 1,
    groups: [],
    machines: [row('a', 'booted'), row('b', 'ready'), row('c', 'ready')],
    packageRollouts: [
      { ...settings, stage: 'soaking', pending: ['a', 'b', 'c'], canary: { ...canary, ...times } },
    ],
  };
  const lines = packageLines(body, { nameOf: (id) => id, now: hourMs });
  expect(lines.slice(1, 6)).toEqual([
    'Packages of the group default: install=all soak=2h rollback=off, downloaded 1h ago',
    'a soaks glibc 2 for another 2h.',
    'The other machines follow in 1d.',
    'The soak does not exercise db.service.',
    'Left out (held, skipped, unavailable or in conflict): held',
  ]);
  expect(lines.at(-1)).toMatch(/^libc6 +1 +2\S+ +yes +b, c$/);
  expect(lines.join('')).not.toContain('\u001B');
});

test('a skipped package is listed once, and any one sticky unit ends the rollback', () => {
  const body: OsUpdatesBody = {
    revision: 1,
    groups: [],
    machines: [
      {
        ...row('a', 'ready'),
        packages: {
          state: 'ready',
          changes: [],
          keptBack: ['app', 'held'],
          error: null,
          undo: { state: 'kept', stickyUnits: ['db', 'wiki'] },
        },
      },
    ],
    packageRollouts: [
      {
        group: 'default',
        install: 'all',
        soakMs: 0,
        frozenAt: 0,
        stage: 'done',
        pending: [],
        canary: null,
        skipped: [{ source: 'app', version: '2' }],
      },
    ],
  };
  expect(packageLines(body, { nameOf: (id) => id, now: 0 }).slice(2)).toEqual([
    expect.stringMatching(/this ends when one of db.*wiki has started/),
    'Skipped: app 2',
    'Left out (held, skipped, unavailable or in conflict): held',
  ]);
});

test('a release upgrade is summed up, and differences between machines are named', () => {
  const changes = [
    { name: 'libc6', from: '2.36-9', to: '2.41-12', isSecurity: false },
    { name: 'redis-server', from: '5:7.0.15-1', to: '5:8.0.2-3', isSecurity: false },
    { name: 'podman', from: '5.4.1', to: '5.4.2', isSecurity: false },
  ];
  const common = { from: 'bookworm', to: 'trixie', removals: ['libssl3'], neededBytes: 2 ** 30 };
  const machines = [
    { ...common, vendorSources: [], stickyUnits: ['cache.service'] },
    { ...common, vendorSources: ['https://apt.example.org bookworm'], stickyUnits: [] },
  ].map((upgrade, index) => ({
    ...row(`m${index}`, 'ready'),
    packages: { state: 'ready' as const, changes, keptBack: [], error: null, upgrade },
  }));
  const settings = { group: 'default', install: 'all', soakMs: 0, frozenAt: 0 } as const;
  const rollout = { ...settings, stage: 'waiting' as const, pending: ['m0', 'm1'], canary: null };
  const linesWith = (more: { readonly upgrade?: object }): string[] => {
    const body = { revision: 1, groups: [], machines, packageRollouts: [{ ...rollout, ...more }] };
    return packageLines(body, { nameOf: (id) => id, now: 0 }).slice(3);
  };
  expect(linesWith({})).toEqual([]);
  expect(linesWith({ upgrade: {} })).toEqual([
    expect.stringMatching(/^Upgrade from bookworm to trixie on m0, m1: up to 3 packages and 1.*G/),
    '  New versions: redis-server 7.0 -> 8.0',
    '  Removed: libssl3',
    '  Sources that stay as they are on m1: https://apt.example.org bookworm',
    '  No rollback on m0 after its reboot, because these get a new program: cache.service',
  ]);
});

test.each<['soaking' | 'stopped', object, string]>([
  ['soaking', { waitsFor: ['web has failed'] }, 'The soak of lib 2 on a waits: web has failed.'],
  ['stopped', { failure: 'Why.', retryAt: 3 * hourMs }, 'It is tried once more in 2h.'],
])('a rollout that is %s says what it waits for', (stage, more, line) => {
  const times = { soakEndsAt: hourMs, othersFollowAt: null };
  const canary = { machine: 'a', packages: { lib: '2' }, notExercised: [], failure: null };
  const settings = { group: 'default', install: 'all', soakMs: hourMs, frozenAt: 0 } as const;
  const rollout = { ...settings, stage, pending: [], canary: { ...canary, ...times, ...more } };
  const body: OsUpdatesBody = { revision: 1, groups: [], machines: [], packageRollouts: [rollout] };
  expect(packageLines(body, { nameOf: (id) => id, now: hourMs })).toContain(line);
});
