// suite: nightly
import { m1, m2, simple, useCliCluster } from '../../testing/cli-cluster.ts';
import type { Ended } from '../../testing/cli-cluster.ts';

const cli = useCliCluster();
const musterctl = (...args: string[]): Promise<Ended> => cli().musterctl(...args);

/** Returns the id of the machine that `cordon` takes this name for. */
async function idOf(name: string): Promise<string> {
  const { out, err } = await musterctl('cordon', '-o', 'json', name);
  return out === '' ? err : JSON.parse(out)[0].machine;
}

test('the labels of list-units and list-machines name their machines', async () => {
  cli().unitFile('all.service', `${simple}[X-Fleet]\nGlobal=true\n`);
  await musterctl('start', 'all.service');
  const lists = await Promise.all([
    musterctl('list-units', '--no-legend', '--fields=machine'),
    musterctl('list-units', '--no-legend', '--fields=machine', '--full'),
    musterctl('list-machines', '--no-legend', '--fields=machine'),
  ]);
  for (const { out } of lists) {
    expect(await Promise.all(out.trim().split('\n').map(idOf))).toEqual([m1, m2]);
  }
});

describe('host names', () => {
  const onTerminal = (args: string, environment = {}): Promise<string> =>
    cli().onTerminal('musterctl', args.split(' '), { NO_COLOR: '1', ...environment });

  test('a terminal shows them, and its labels name their machines', async () => {
    cli().unitFile('web.service', `${simple}[X-Fleet]\nMachineID=${m1}\n`);
    const started = await onTerminal('start web');
    const label = /launched on (\S+)/.exec(started)?.[1] ?? '';
    expect(label).toMatch(/^host-12\/[\d.]+$/);
    expect(await onTerminal('list-units')).toContain(label);
    expect(await idOf(label)).toBe(m1);
    await cli().cluster.removeMachine(m1);
    expect(await onTerminal('list-machines')).toMatch(/^host-12\s.*absent/m);
  });

  test('output that a program may read has ids', async () => {
    const options = ['--no-legend', '--fields=machine', '--full', '-o table'];
    const lists = await Promise.all([
      ...options.map((option) => onTerminal(`list-machines ${option}`)),
      onTerminal('list-machines', { MUSTER_HOSTNAMES: 'no' }),
      cli().onTerminal('fleetctl', ['list-machines'], {}),
      musterctl('list-machines').then(({ out }) => out),
    ]);
    for (const list of lists) expect(list).toMatch(/^1234abcd/m);
  });

  test('MUSTER_HOSTNAMES=yes asks for them', async () => {
    const list = await onTerminal('list-machines --no-legend', { MUSTER_HOSTNAMES: 'yes' });
    expect(list).toMatch(/^host-12\s/m);
  });
});

describe('an absent machine', () => {
  beforeEach(async () => {
    cli().unitFile('web@.service', simple);
    await musterctl('start', 'web@{1..2}');
    await cli().cluster.removeMachine(m2);
  });

  test.each([
    ['cordon'],
    ['uncordon'],
    ['drain', '--dry-run'],
    ['reboot', '--dry-run'],
    ['move', 'web@1'],
    ['list-units', '--machine'],
    ['list-unit-files', '--machine'],
    ['status', 'web@2', '--machine'],
    ['journal', 'web@2', '--machine'],
    ['ssh', '--machine'],
    ['machine', 'forget'],
    ['brake', 'release'],
  ])('is the same for %s by its id, its host name and its label', async (...verb) => {
    const byId = await musterctl(...verb, m2);
    expect(byId.err).not.toContain('no machine is');
    const others = await Promise.all(
      ['host-56', '5678abcd...'].map((name) => musterctl(...verb, name)),
    );
    expect(others).toEqual([byId, byId]);
  });

  test('yields to a present one of the same name, but neither is given up by that name', async () => {
    const m3 = '9'.repeat(32);
    cli().cluster.addMachine(m3, '10.0.0.3', { hostname: 'host-56' });
    expect(await idOf('host-56')).toBe(m3);
    const { status, err } = await musterctl('machine', 'forget', '--yes', 'host-56');
    expect([status, err]).toEqual([1, `error: several machines are "host-56": ${m2}, ${m3}\n`]);
  });
});
