import { MemoryCluster } from '@muster/sim/in-memory/cluster';
import type { MemoryMachine } from '@muster/sim/in-memory/cluster';
import { offlineMs } from '@muster/sim/in-memory/musterd';

const web = 'web.service';
/** The hash of this name gives the same port as that of `web`. */
const twin = 'app986.service';
const usual = 29_226;
const unit = (fleet = 'Ports=auto', service = ''): string =>
  `[Service]\nExecStart=/bin/sleep infinity\nRestart=always\n${service}\n[X-Fleet]\n${fleet}\n`;

let cluster: MemoryCluster;
let machine: MemoryMachine;

beforeEach(async () => {
  cluster = new MemoryCluster(1);
  machine = cluster.machine(1);
  await cluster.start();
});
afterEach(() => cluster.stop());

const jobs = (): string[] => machine.systemd.asked.map(({ type }) => type);
const state = async (name = web) => (await cluster.states(name))[0];

/** Returns the reported port, which has to be the one that systemd has. */
async function portOf(name = web): Promise<number | undefined> {
  await cluster.clock.advance(3_000);
  const port = (await state(name))?.port;
  expect(machine.systemd.ports.byUnit.get(name)).toBe(port);
  return port;
}

test('a port is not that of a process, of a unit that names it, or of another copy', async () => {
  machine.systemd.ports.foreign.add(usual);
  await cluster.write('db.service', unit(`Ports=${usual + 1}`), 'loaded');
  await cluster.write(twin, unit(), 'loaded');
  await cluster.write(web, unit());
  expect([await portOf(twin), await portOf()]).toEqual([usual + 2, usual + 3]);
});

test('the check that a route implies asks the port', async () => {
  await cluster.write(web, unit('Ports=auto\nRoute=shop.test', 'Environment=HEALTH=never'));
  await cluster.clock.advance(40_000);
  expect((await state())?.check?.fault?.question).toBe(`connect to localhost:${usual}`);
});

test('the port stays through a new file, a stop, a repair and a new musterd', async () => {
  machine.systemd.ports.foreign.add(usual);
  await cluster.write(web, unit());
  machine.systemd.ports.foreign.clear();
  const next = unit('Ports=auto', 'Nice=1');
  for (const desired of ['launched', 'loaded', 'launched'] as const) {
    await cluster.write(web, next, desired);
    expect(await portOf()).toBe(usual + 1);
  }
  await machine.kill();
  machine.systemd.tamper(web);
  machine.systemd.ports.byUnit.clear();
  machine.start();
  expect([await portOf(), jobs()]).toEqual([usual + 1, ['start', 'restart', 'stop', 'start']]);
});

test('after a boot without etcd, no unit has the port of another', async () => {
  await cluster.write(twin, unit('Ports=auto\nOnPartition=stop'));
  await cluster.write(web, unit());
  await cluster.clock.advance(15_000);
  await machine.kill();
  cluster.takeStoreAway(true);
  machine.reboot();
  machine.start();
  await cluster.clock.advance(offlineMs + 20_000);
  expect(await machine.up()).toEqual([web]);
  expect([...machine.systemd.ports.byUnit]).toEqual([[web, usual + 1]]);
});

test('the port of a unit that has left is kept for its return', async () => {
  await cluster.write(web, unit());
  await cluster.destroy(web);
  expect(await portOf()).toBeUndefined();
  await cluster.write(twin, unit());
  await cluster.write(web, unit());
  expect([await portOf(), await portOf(twin)]).toEqual([usual, usual + 1]);
});

test('a stopped unit whose port was taken starts with another', async () => {
  await cluster.write(web, unit(), 'loaded');
  machine.systemd.ports.foreign.add(usual);
  await cluster.write(web, unit());
  expect(await portOf()).toBe(usual + 1);
});

test('a unit that systemd restarts gets another port only if its own was taken', async () => {
  await cluster.write(web, unit('Ports=auto', 'RestartSec=5'));
  machine.systemd.crash(web);
  await cluster.clock.advance(10_000);
  expect(await portOf()).toBe(usual);
  machine.systemd.crash(web);
  machine.systemd.ports.foreign.add(usual);
  expect([await portOf(), jobs()]).toEqual([usual + 1, ['start']]);
});

test('the state follows systemd if musterd has died while it changed a port', async () => {
  await cluster.write(web, unit(), 'loaded');
  await machine.kill();
  await machine.systemd.ports.set(web, usual + 1);
  machine.start();
  expect(await portOf()).toBe(usual + 1);
});

test('adding and removing auto restarts the unit, and a route does not', async () => {
  for (const [fleet, port, count] of [
    ['Ports=80', undefined, 1],
    ['Ports=80 auto', usual, 2],
    ['Ports=auto\nRoute=shop.test', usual, 2],
    ['Ports=80', undefined, 3],
  ] as const) {
    await cluster.write(web, unit(fleet));
    await cluster.clock.advance(40_000);
    expect([await portOf(), jobs().length]).toEqual([port, count]);
  }
});

test('a unit waits with a problem while no port is free', async () => {
  for (let port = 20_000; port < 30_000; port += 1) machine.systemd.ports.foreign.add(port);
  await cluster.write(web, unit());
  expect([jobs(), (await state())?.problem]).toEqual([[], 'no port from 20000 to 29999 is free']);
  machine.systemd.ports.foreign.delete(20_000);
  expect([await portOf(), jobs()]).toEqual([20_000, ['start']]);
});

test('a unit is not placed where a running copy has its port, until that has been stopped', async () => {
  await cluster.write(web, unit());
  await cluster.write('db.service', unit(`Ports=${usual}`));
  expect(await state('db.service')).toBeUndefined();
  await cluster.write(web, unit(), 'loaded');
  await cluster.clock.advance(40_000);
  expect(await machine.up()).toEqual(['db.service']);
});

test('a global unit that names the port of a running copy starts once that has been stopped', async () => {
  await cluster.write(web, unit());
  await cluster.clock.advance(40_000);
  await cluster.write('db.service', unit(`Global=true\nPorts=${usual}`));
  expect([await portOf(), await machine.up()]).toEqual([usual, [web]]);
  expect((await state('db.service'))?.problem).toContain(`stop and start ${web}`);
  await cluster.write(web, unit(), 'loaded');
  await cluster.write(web, unit());
  await cluster.clock.advance(40_000);
  expect([await portOf(), (await machine.up()).length]).toEqual([usual + 1, 2]);
});

test('a stopped copy gives its port to a unit that names it', async () => {
  await cluster.write(web, unit(), 'loaded');
  await cluster.write('db.service', unit(`Ports=${usual}`));
  expect([await portOf(), await machine.up()]).toEqual([usual + 1, ['db.service']]);
});

test('a port can be named for UDP, and by the unit that has it', async () => {
  await cluster.write(web, unit());
  await cluster.write('db.service', unit(`Ports=${usual}/udp`));
  await cluster.write(web, unit(`Ports=${usual}`));
  expect([await portOf(), jobs()]).toEqual([undefined, ['start', 'start', 'restart']]);
});
