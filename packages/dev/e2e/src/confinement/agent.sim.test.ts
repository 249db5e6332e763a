import { confineUnit } from '@muster/core/confinement/confine-unit';
import { MemoryCluster } from '@muster/sim/in-memory/cluster';
import { offlineMs } from '@muster/sim/in-memory/musterd';

function confined(fleet = '', first = 8000, last = 8002): string {
  const text = `[Service]\nExecStart=/bin/sleep infinity\nMemoryMax=8M\nCPUQuota=1%\n[X-Fleet]\n${fleet}\n`;
  const limits = { project: 'shop', ports: [{ first, last }], hosts: [], denyAddresses: [] };
  return confineUnit('shop-a.service', text, limits, null).text ?? '';
}

let cluster: MemoryCluster;
beforeEach(async () => {
  cluster = new MemoryCluster(1);
  await cluster.start();
});
afterEach(() => cluster.stop());

const problemOf = async (unit: string) => (await cluster.states(unit))[0]?.problem;
const ports = () => Object.fromEntries(cluster.machine(1).systemd.ports.byUnit);

test('a planted line keeps a marked text from systemd, also at a boot without etcd', async () => {
  const machine = cluster.machine(1);
  await cluster.write('shop-a.service', confined());
  await cluster.write('shop-b.service', confined().replace('=/bin/sleep', '=+/bin/sleep'));
  await cluster.write('shop-c.service', confined().replace('DynamicUser=yes\n', ''));
  await cluster.write('blog.service', confined());
  await cluster.clock.advance(15_000);
  expect(await problemOf('shop-b.service')).toContain('ExecStart=+/bin/sleep');
  expect([...(await machine.systemd.files()).keys()]).toEqual(['shop-a.service']);
  await machine.kill();
  cluster.takeStoreAway(true);
  machine.reboot();
  machine.start();
  await cluster.clock.advance(offlineMs + 10_000);
  expect([...(await machine.systemd.files()).keys()]).toEqual(['shop-a.service']);
  expect(await machine.up()).toEqual(['shop-a.service']);
});

test("Ports=auto takes the project's free ports, uses them again, and follows new ones", async () => {
  await cluster.write('shop-db.service', confined('Ports=8002'), 'loaded');
  for (const name of 'abc') await cluster.write(`shop-${name}.service`, confined('Ports=auto'));
  expect(ports()).toEqual({ 'shop-a.service': 8001, 'shop-b.service': 8000 });
  expect(await problemOf('shop-c.service')).toContain('(8000-8002)');
  await cluster.destroy('shop-a.service');
  await cluster.clock.advance(35_000);
  await cluster.write('shop-b.service', confined('Ports=auto', 9000, 9000));
  await cluster.clock.advance(10_000);
  expect(ports()).toEqual({ 'shop-b.service': 9000, 'shop-c.service': 8001 });
  expect((await cluster.states('shop-b.service'))[0]?.port).toBe(9000);
});
