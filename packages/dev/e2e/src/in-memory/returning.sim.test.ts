// suite: quick
import { MemoryCluster } from '@muster/sim/in-memory/cluster';

const unit = 'a.service';
const sleeper = '[Service]\nExecStart=/bin/sleep infinity\n';

let cluster: MemoryCluster;

/** Starts a cluster in which the unit runs on the second machine, and the first one leads. */
async function begin(machines: number, text = sleeper): Promise<void> {
  cluster = new MemoryCluster(machines);
  await cluster.start();
  await cluster.write('first.service', sleeper);
  await cluster.write(unit, text);
  await cluster.clock.advance(15_000);
}
afterEach(() => cluster.stop());

const jobsOf = (machine: number): string =>
  cluster
    .machine(machine)
    .systemd.asked.filter((job) => job.unit === unit)
    .map((job) => job.type)
    .join(' ');

/** Cuts a machine off until its lease has ended. */
async function cut(machine: number): Promise<void> {
  cluster.store.outage(true, `m${machine}`);
  cluster.store.expireLease(`m${machine}`);
  await cluster.clock.advance(2_000);
}

async function mend(machine: number): Promise<void> {
  cluster.store.outage(false, `m${machine}`);
  await cluster.clock.advance(5_000);
}

const roles = (): string[] =>
  cluster.machines.flatMap(({ id }) => {
    const record = cluster.store.value(`/muster/assignment/${id}/${unit}`);
    return record === null ? [] : [`${id} ${JSON.parse(record).role}`];
  });

test('the old copy runs until the new one is ready, and then only one is left', async () => {
  await begin(3);
  expect(await cluster.where(unit)).toEqual([2]);
  cluster.machine(3).systemd.script(unit, { startMs: 60_000 });
  await cut(2);
  await mend(2);
  expect(roles()).toEqual(['m2 released', 'm3 holder']);
  await cluster.clock.advance(40_000);
  expect([jobsOf(2), jobsOf(3)]).toEqual(['start', 'start']);
  await cluster.clock.advance(30_000);
  expect([jobsOf(2), jobsOf(3)]).toEqual(['start stop', 'start']);
  expect(await cluster.where(unit)).toEqual([3]);
  expect(roles()).toEqual(['m3 holder']);
});

test('if the new copy fails, the old one becomes the holder again', async () => {
  await begin(3);
  cluster.machine(3).systemd.script(unit, { startMs: 30_000, isOneshot: true, exitCode: 1 });
  await cut(2);
  await mend(2);
  await cluster.clock.advance(60_000);
  expect(roles()).toEqual(['m2 holder']);
  expect([jobsOf(2), jobsOf(3)]).toEqual(['start', 'start']);
  expect(await cluster.where(unit)).toEqual([2]);
});

test('if the machine of the new copy fails too, the old copy becomes the holder again', async () => {
  await begin(4);
  cluster.machine(3).systemd.script(unit, { startMs: 60_000 });
  await cut(2);
  await mend(2);
  expect(roles()).toEqual(['m2 released', 'm3 holder']);
  await cut(3);
  await cluster.clock.advance(10_000);
  expect(roles()).toEqual(['m2 holder']);
  await mend(3);
  await cluster.clock.advance(60_000);
  expect(await cluster.where(unit)).toEqual([2]);
  expect(jobsOf(2)).toBe('start');
});

test('after failures of several machines only one copy is left', async () => {
  await begin(4);
  await cut(2);
  await cut(3);
  expect(await cluster.where(unit)).toEqual([2, 3, 4]);
  await mend(2);
  await mend(3);
  await cluster.clock.advance(20_000);
  expect(await cluster.where(unit)).toEqual([4]);
  expect(roles()).toEqual(['m4 holder']);
});

test('the old assignment of a rebooted machine is removed, even if the new copy is not ready', async () => {
  await begin(3);
  cluster.machine(3).systemd.script(unit, { startMs: 600_000 });
  await cluster.machine(2).kill();
  cluster.store.expireLease('m2');
  await cluster.clock.advance(5_000);
  expect(roles()).toEqual(['m2 released', 'm3 holder']);
  cluster.machine(2).reboot();
  cluster.machine(2).start();
  await cluster.clock.advance(30_000);
  expect(roles()).toEqual(['m3 holder']);
  expect(jobsOf(2)).toBe('start');
});

test('a machine that reboots within its TTL keeps its units, and starts them', async () => {
  await begin(3);
  await cluster.machine(2).kill();
  cluster.machine(2).reboot();
  cluster.machine(2).start();
  await cluster.clock.advance(20_000);
  expect(roles()).toEqual(['m2 holder']);
  expect(jobsOf(2)).toBe('start start');
  expect(await cluster.where(unit)).toEqual([2]);
});

test.each([
  ['global', 'Global=true'],
  ['pinned', 'MachineID=m2'],
  ['not allowed on another machine', 'Conflicts=first.service\nMachineID=m2'],
])('a short fault does not affect a unit that is %s', async (_, fleet) => {
  await begin(3, `${sleeper}[X-Fleet]\n${fleet}\n`);
  const before = [roles(), jobsOf(2)];
  const record = cluster.store.value(`/muster/assignment/m2/${unit}`);
  await cut(2);
  await cluster.clock.advance(60_000);
  await mend(2);
  await cluster.clock.advance(20_000);
  expect([roles(), jobsOf(2)]).toEqual(before);
  expect(cluster.store.value(`/muster/assignment/m2/${unit}`)).toBe(record);
});

test('the states of other machines stay in the store when a machine is back', async () => {
  await begin(3);
  const state = cluster.store.value('/muster/state/m1/first.service');
  await cut(2);
  await mend(2);
  await cluster.clock.advance(20_000);
  expect(cluster.store.value('/muster/state/m1/first.service')).toBe(state);
  expect(state).not.toBeNull();
});
