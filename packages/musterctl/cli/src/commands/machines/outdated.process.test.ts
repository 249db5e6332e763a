import type { OutdatedReport } from '@muster/core/model/update';
import { CliCluster, m1, m2, simple } from '../../testing/cli-cluster.ts';

let cli: CliCluster;
beforeEach(async () => {
  cli = await CliCluster.open();
});
afterEach(() => cli.close());

function report(names: readonly string[], more: Partial<OutdatedReport> = {}): void {
  const units = names.map((name) => ({ name, file: '/usr/lib/libc.so.6' }));
  const system = { rebootNeed: 'no', outdated: { units, omitted: 0, ...more } } as const;
  cli.cluster.addMachine(m1, '10.0.0.1', { system });
  cli.cluster.addMachine(m2, '10.0.0.2', { system });
}

async function outdated(): Promise<Record<string, string | null>> {
  const { units } = JSON.parse((await cli.musterctl('updates', '-o', 'json')).out).outdated;
  return Object.fromEntries(
    units.map((each: { name: string; command: unknown }) => [each.name, each.command]),
  );
}

test('updates names outdated units with their command, and their machines stay current', async () => {
  cli.unitFile('proxy.service', `${simple}[X-Fleet]\nGlobal=true\n`);
  await cli.musterctl('start', 'proxy.service');
  expect((await cli.musterctl('updates')).out).not.toContain('replaced');
  report(['proxy.service', 'musterd.service', 'destroyed.service'], { omitted: 7, error: 'EIO' });
  const { status, out } = await cli.musterctl('updates');
  expect(status).toBe(0);
  expect(out).toMatch(/host-12 +current[^]*host-56 +current/);
  expect(out).toContain(
    '  proxy.service on host-12, host-56: /usr/lib/libc.so.6\n    musterctl restart --rolling proxy.service\n',
  );
  expect(out).toContain('    systemctl restart musterd  # on each machine');
  expect(out).toMatch(/host-12 has 7 more.*\nhost-12 cannot tell .*: EIO/);
  expect(out).not.toContain('destroyed');
});

test('the command suits the kind of unit', async () => {
  for (const name of ['few@', 'many@', 'mixed@', 'activated'])
    cli.unitFile(`${name}.service`, simple);
  cli.unitFile('job.service', '[Service]\nType=oneshot\nExecStart=/bin/true\n');
  cli.unitFile('always.service', `${simple}[X-Fleet]\nGlobal=true\nMaxUnavailable=0\n`);
  const five = (name: string): string[] => [1, 2, 3, 4, 5].map((i) => `${name}@${i}.service`);
  await cli.musterctl(
    'start',
    'few@1',
    'few@2',
    ...five('many'),
    ...five('mixed'),
    'job',
    'always',
  );
  await cli.musterctl('load', 'activated', 'mixed@6');
  const names = ['few@', 'many@', 'mixed@', 'activated', 'job', 'always'];
  report(names.map((name) => `${name}.service`));
  expect(await outdated()).toEqual({
    'activated.service': 'systemctl try-restart activated.service',
    'always.service': `musterctl restart --machine ${m1} always.service`,
    'few@.service': 'musterctl restart --rolling few@1.service few@2.service',
    'job.service': null,
    'many@.service': "musterctl restart --rolling 'many@*.service'",
    'mixed@.service': `musterctl restart --rolling ${five('mixed').join(' ')}`,
  });
});
