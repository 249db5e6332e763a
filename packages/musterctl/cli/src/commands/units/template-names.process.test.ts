import { createKeyBuilder } from '../../../../../registry/src/records/keys.ts';
import { simple, useCliCluster } from '../../testing/cli-cluster.ts';
import type { Ended } from '../../testing/cli-cluster.ts';

jest.setTimeout(60_000);

const cli = useCliCluster();
const run = (line: string): Promise<Ended> => cli().musterctl(...line.split(' '));
const refusal = (err: string): Ended => ({ status: 1, out: '', err: `${err}\n` });

test("a template's name works for scale and for verbs that read, and others name the pattern", async () => {
  await run(`scale ${cli().unitFile('units/web@.service', simple)} 1`);
  expect(await run('scale web 2')).toMatchObject({ status: 0, err: '' });
  expect((await run('cat web')).out).toBe(simple);
  expect((await cli().fleetctl('cat', 'web')).status).toBe(1);
  expect((await run('explain web')).out.match(/^web\S+/gm)).toEqual([
    'web@1.service',
    'web@2.service',
  ]);
  expect((await run('list-unit-files -o name web')).out).toContain('web@2.service');

  const before = cli().cluster.store.revision;
  for (const verb of ['stop', 'unload', 'destroy']) {
    expect(await run(`${verb} web`)).toEqual(
      refusal(`web@.service is a template. For all its instances, type: musterctl ${verb} 'web@*'`),
    );
  }
  expect(cli().cluster.store.revision).toBe(before);
});

test('restart of a project names its services, but not its jobs', async () => {
  cli().unitFile('units/shop-web@.service', simple);
  cli().unitFile('units/shop-db.service', simple);
  cli().unitFile('units/shop-migrate.service', '[Service]\nType=oneshot\nExecStart=/bin/true\n');
  await run('start --no-block units/shop-web@1 units/shop-db.service units/shop-migrate.service');
  // No leader rolls a project out here, so the test itself gives it its units.
  cli().unitFile('other/unused.service', simple);
  expect(await run('apply --yes --no-block --project shop other')).toMatchObject({ status: 0 });
  const { cluster } = cli();
  for (const name of ['web@1', 'db', 'migrate']) {
    const key = createKeyBuilder('/muster').unit(`shop-${name}.service`);
    const unit = JSON.parse(cluster.store.value(key) ?? '');
    cluster.store.put(key, JSON.stringify({ ...unit, project: { name: 'shop', revision: 1 } }));
  }
  expect(await run('restart shop')).toEqual(
    refusal(
      "shop is a project. To restart its services, type: musterctl restart --rolling shop-db.service 'shop-web@*'",
    ),
  );
  expect(await run('logs shpo')).toEqual(
    refusal('error: unit "shpo.service" does not exist; did you mean shop?'),
  );
});
