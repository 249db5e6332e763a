import { m1, m2, simple, useCliCluster } from './testing/cli-cluster.ts';
import type { Ended } from './testing/cli-cluster.ts';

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
