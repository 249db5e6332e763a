// suite: nightly
import { m1, simple, useCliCluster } from '../testing/cli-cluster.ts';
import type { Ended } from '../testing/cli-cluster.ts';

jest.setTimeout(60_000);

const cli = useCliCluster();
const run = (line: string): Promise<Ended> => cli().musterctl(...line.split(' '));

test('--help fits on a screen, and help --all has the rest', async () => {
  const lines = (await run('--help')).out.trimEnd().split('\n');
  expect(lines.length).toBeLessThanOrEqual(24);
  expect(lines.filter((line) => line.length > 80)).toEqual([]);
  const { out: all } = await run('help --all');
  expect(all).toMatch(/--ca-file.*\nProjects:\n {2}new.*\nNetworking:\n {2}names.*Exit status/s);
  expect(/\nOther:\n(.*?)\n\n/s.exec(all)?.[1]?.match(/(?<=^ {2})[a-z-]+/gm)).toEqual([
    'fd-forward',
    'verify',
    'completion',
    'version',
    'help',
  ]);
  expect((await run('limits --help')).out).toContain('\nCommands:\n');
  expect((await run('rebalance --help')).out).toContain('--dry-run');
  expect((await run('help logs')).out).toMatch(/^Usage: musterctl journal/);
});

test.each([
  ['exec -it web sh', 125, 'unit "web.service" does not exist'],
  ['apply --dry-run units', 2, 'use: musterctl plan DIRECTORY'],
  ['deploy units/web@.service', 1, 'run a single file with "musterctl start"'],
  ['machine list', 2, 'use: musterctl list-machines'],
  [
    'list-units --state faild',
    0,
    'warning: --state "faild" is not a known state; did you mean failed?',
  ],
  ['drain nod-1', 1, 'no machine is "nod-1"; the machines are: host-12, host-56'],
  ['plan --project shop units', 0, 'no instance of this template runs: add "web@: 1"'],
  ['plan --project shop units', 0, 'or "web@: 0" if that is intended'],
  ['status --timeout 12d', 2, 'such as 30s or 5m'],
])('%s says how to go on', async (line, status, text) => {
  cli().unitFile('units/web@.service', simple);
  expect(await run(line)).toMatchObject({ status, err: expect.stringContaining(text) });
});

test.each(['0', '2'])('a template with %s instances causes no warning', async (count) => {
  cli().unitFile('units/web@.service', simple);
  cli().unitFile('units/muster.yaml', `project: shop\nunits:\n  web@: ${count}\n`);
  expect(await run('plan units')).toMatchObject({ status: 0, err: '' });
});

test('times can have a unit', async () => {
  await run(`start ${cli().unitFile('web.service', simple)}`);
  const { out } = await run('logs web --since 5m --until 10:00 --timeout 5m --ssh-timeout 1min');
  expect(out).toMatch(/"since":"5m ago".*"until":"10:00"/);
  cli().unitFile('units/db.service', simple);
  const { err } = await run('deploy --yes --project shop units --timeout 0.05m');
  expect(err).toContain('not done after 3 s');
});

test('metadata set prints JSON', async () => {
  expect(JSON.parse((await run('metadata set host-12 rack=7 -o json')).out)).toEqual({
    machine: m1,
    metadata: { rack: '7' },
    isPresent: true,
  });
});
