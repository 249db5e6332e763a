import { m1, m2, simple, useCliCluster } from '../../testing/cli-cluster.ts';
import type { Ended } from '../../testing/cli-cluster.ts';

const cli = useCliCluster();
const musterctl = (...args: string[]): Promise<Ended> => cli().musterctl(...args);
const ok = (out: string): Ended => ({ status: 0, out, err: '' });

test('a cordoned machine is shown, and gives a reason for a unit that waits', async () => {
  expect(await musterctl('cordon', 'host-12', 'host-56', '--reason', 'new disk')).toEqual(
    ok('host-12 takes no new units.\nhost-56 takes no new units.\n'),
  );
  expect(await musterctl('uncordon', m2)).toEqual(ok('host-56 takes new units again.\n'));
  const states = await musterctl('list-machines', '--no-legend', '--fields=hostname,state');
  expect(states.out).toBe('host-12  cordoned\nhost-56  present\n');
  expect((await musterctl('list-machines')).out).toContain('cordoned');
  for (const [state, expected] of [
    ['cordoned', `${m1}\n`],
    ['present', `${m1}\n${m2}\n`],
  ] as const) {
    const listed = await musterctl('list-machines', '-o', 'name', '--state', state);
    expect(listed).toEqual(ok(expected));
  }
  cli().cluster.behaviour = () => 'is-unplaced';
  cli().unitFile('pinned.service', `${simple}[X-Fleet]\nMachineID=${m1}\n`);
  await musterctl('start', '--no-block', 'pinned.service');
  expect((await musterctl('explain', 'pinned')).out).toMatch(/it is cordoned by .*: new disk/);
});

test('the answer can be had as data, and an unknown machine is refused', async () => {
  const { status, out } = await musterctl('cordon', 'host-12', '-o', 'json');
  expect([status, JSON.parse(out)]).toEqual([
    0,
    [{ machine: m1, isPresent: true, cordon: { origin: expect.anything() } }],
  ]);
  expect(await musterctl('cordon', 'nobody')).toEqual({
    status: 1,
    out: '',
    err: 'error: no machine is "nobody"; the machines are: host-12, host-56\n',
  });
});
