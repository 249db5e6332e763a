import { MemoryCluster, MemoryMachine } from '@muster/sim/in-memory/cluster';
import { offlineMs } from '@muster/sim/in-memory/musterd';

const sleeper = '[Service]\nExecStart=/bin/sleep infinity\n';
const on = (machine: string): string => `${sleeper}[X-Fleet]\nMachineID=${machine}\n`;

let cluster: MemoryCluster;
async function begin(machines: number): Promise<void> {
  cluster = new MemoryCluster(machines);
  await cluster.start();
}
afterEach(() => cluster.stop());

const jobsOf = (machine: number, unit: string): string[] =>
  cluster
    .machine(machine)
    .systemd.asked.filter((job) => job.unit === unit)
    .map((job) => job.type);

/** Waits until the machine has saved its assignments. */
const untilCached = (): Promise<void> => cluster.clock.advance(15_000);

/** Cuts the power of a machine and ends its lease. */
async function cutPower(number: number): Promise<MemoryMachine> {
  const machine = cluster.machine(number);
  await machine.kill();
  cluster.store.expireLease(machine.id);
  return machine;
}

/** Reboots a machine while the store is unavailable, for this machine or for everybody. */
async function rebootInto(outage: 'everybody' | 'machine', number: number): Promise<void> {
  const machine = await cutPower(number);
  cluster.store.outage(true, outage === 'machine' ? machine.id : undefined);
  boot(machine);
}

function boot(machine: MemoryMachine): void {
  machine.reboot();
  machine.start();
}

test('after a reboot without the store, units start after the configured time and not before', async () => {
  await begin(1);
  await cluster.write('a.service', sleeper);
  await cluster.write('job.timer', '[Timer]\nOnCalendar=daily\n');
  await cluster.write('job.service', sleeper, 'loaded');
  await untilCached();
  await rebootInto('everybody', 1);
  await cluster.clock.advance(offlineMs - 5_000);
  expect(await cluster.where('a.service')).toEqual([]);
  await cluster.clock.advance(10_000);
  expect(await cluster.where('a.service')).toEqual([1]);
  expect(jobsOf(1, 'a.service')).toEqual(['start', 'start']);
  // The service of a timer has to be loaded, but only the timer starts it.
  const files = [...(await cluster.machine(1).systemd.files()).keys()].sort();
  expect(files).toEqual(['a.service', 'job.service', 'job.timer']);
  expect(jobsOf(1, 'job.service')).toEqual([]);
});

test('when the store is back, the units keep running and are reported', async () => {
  await begin(1);
  await cluster.write('a.service', sleeper);
  await untilCached();
  await rebootInto('everybody', 1);
  await cluster.clock.advance(offlineMs + 600_000);
  cluster.store.outage(false);
  await cluster.clock.advance(30_000);
  expect(jobsOf(1, 'a.service')).toEqual(['start', 'start']);
  const [state] = await cluster.states('a.service');
  expect(state).toMatchObject({ activeState: 'active', bootId: 'm1-boot-2', result: 'success' });
  // From then on, muster manages the unit as usual.
  await cluster.write('a.service', `${sleeper}Nice=5\n`);
  expect(jobsOf(1, 'a.service')).toEqual(['start', 'start', 'restart']);
});

test('a restart of musterd meanwhile starts no unit a second time', async () => {
  await begin(1);
  await cluster.write('a.service', sleeper);
  await untilCached();
  await rebootInto('everybody', 1);
  await cluster.clock.advance(offlineMs + 5_000);
  await cluster.machine(1).kill();
  cluster.store.outage(true);
  cluster.machine(1).start();
  await cluster.clock.advance(offlineMs + 60_000);
  cluster.store.outage(false);
  await cluster.clock.advance(30_000);
  expect(jobsOf(1, 'a.service')).toEqual(['start', 'start']);
});

test('if a unit was moved meanwhile, only the copy on the new machine is left', async () => {
  await begin(3);
  await cluster.write('a.service', sleeper);
  await untilCached();
  const [first = 0] = await cluster.where('a.service');
  await rebootInto('machine', first);
  await cluster.clock.advance(60_000);
  const [second = 0] = await cluster.where('a.service');
  expect(second).not.toBe(first);
  await cluster.clock.advance(offlineMs);
  expect(new Set(await cluster.where('a.service'))).toEqual(new Set([first, second]));
  cluster.store.outage(false, cluster.machine(first).id);
  await cluster.clock.advance(60_000);
  expect(await cluster.where('a.service')).toEqual([second]);
  expect(jobsOf(second, 'a.service')).toEqual(['start']);
});

test('the old copy runs while its replacement is still starting', async () => {
  await begin(3);
  await cluster.write('a.service', sleeper);
  await untilCached();
  const [first = 0] = await cluster.where('a.service');
  for (const machine of cluster.machines) {
    if (machine !== cluster.machine(first))
      machine.systemd.script('a.service', { startMs: 3_600_000 });
  }
  await rebootInto('machine', first);
  await cluster.clock.advance(offlineMs + 30_000);
  expect(await cluster.where('a.service')).toEqual([first]);
  cluster.store.outage(false, cluster.machine(first).id);
  await cluster.clock.advance(60_000);
  expect(await cluster.where('a.service')).toContain(first);
  expect(jobsOf(first, 'a.service')).not.toContain('stop');
  // The old copy is only released, so the next boot must not start it.
  expect(cluster.machine(first).cachedAssignments.noted?.assignments).toEqual([]);
});

test('a unit that was destroyed and submitted again is restarted with its new file', async () => {
  await begin(2);
  await cluster.write('a.service', on('m2'));
  await untilCached();
  await rebootInto('machine', 2);
  await cluster.clock.advance(offlineMs + 5_000);
  await cluster.destroy('a.service');
  await cluster.write('a.service', on('m2'));
  cluster.store.outage(false, 'm2');
  await cluster.clock.advance(30_000);
  expect(jobsOf(2, 'a.service')).toEqual(['start', 'start', 'restart']);
});

test('a unit that was destroyed meanwhile is stopped', async () => {
  await begin(2);
  await cluster.write('a.service', on('m2'));
  await untilCached();
  await rebootInto('machine', 2);
  await cluster.clock.advance(offlineMs + 5_000);
  expect(await cluster.where('a.service')).toEqual([2]);
  await cluster.destroy('a.service');
  cluster.store.outage(false, 'm2');
  await cluster.clock.advance(30_000);
  expect(await cluster.where('a.service')).toEqual([]);
});

test('a removed unit, or one with OnPartition=stop, is not started', async () => {
  await begin(2);
  await cluster.write('gone.service', on('m2'));
  await cluster.write('fenced.service', `${on('m2')}OnPartition=stop\n`);
  await cluster.write('kept.service', `${on('m2')}OnPartition=keep\n`);
  await untilCached();
  await cluster.destroy('gone.service');
  await untilCached();
  await rebootInto('machine', 2);
  await cluster.clock.advance(offlineMs + 60_000);
  expect(await cluster.machine(2).up()).toEqual(['kept.service']);
});

test('a store that answers but is not trusted does not count as unavailable', async () => {
  await begin(1);
  await cluster.write('a.service', sleeper);
  await untilCached();
  const machine = await cutPower(1);
  cluster.store.wipe();
  boot(machine);
  await cluster.clock.advance(3 * offlineMs);
  expect(jobsOf(1, 'a.service')).toEqual(['start']);
  expect(await machine.up()).toEqual([]);
});

test('a machine that has registered in this boot starts no cached units', async () => {
  await begin(1);
  await cluster.write('a.service', sleeper);
  await untilCached();
  const machine = await cutPower(1);
  boot(machine);
  await cluster.clock.advance(10_000);
  expect(await cluster.where('a.service')).toEqual([1]);
  // The unit ends by itself, and musterd restarts while the store is unavailable.
  machine.systemd.exit('a.service');
  await cluster.write('b.service', sleeper);
  await machine.kill();
  cluster.store.outage(true);
  machine.start();
  await cluster.clock.advance(3 * offlineMs);
  expect(jobsOf(1, 'a.service')).toEqual(['start', 'start']);
  expect(jobsOf(1, 'b.service')).toEqual(['start']);
});

test('a rejected clone starts nothing during an outage of the store, even after a restart', async () => {
  await begin(1);
  await cluster.write('a.service', sleeper);
  await untilCached();
  const clone = new MemoryMachine(cluster, 'm1', 'clone');
  clone.cachedAssignments.noted = cluster.machine(1).cachedAssignments.noted;
  clone.start();
  await cluster.write('b.service', sleeper);
  await cluster.clock.advance(60_000);
  // The clone must not follow assignments to the other machine.
  expect(clone.cachedAssignments.noted?.assignments.map(({ unit }) => unit)).toEqual(['a.service']);
  cluster.store.outage(true);
  await cluster.clock.advance(3 * offlineMs);
  await clone.kill();
  cluster.store.outage(true);
  clone.start();
  await cluster.clock.advance(3 * offlineMs);
  expect(clone.systemd.asked).toEqual([]);
  cluster.store.outage(false);
  await clone.kill();
});

test('an answer of the store restarts the waiting time', async () => {
  await begin(1);
  await cluster.write('a.service', sleeper);
  await untilCached();
  const machine = await cutPower(1);
  cluster.store.wipe();
  cluster.store.outage(true);
  boot(machine);
  await cluster.clock.advance(offlineMs - 10_000);
  cluster.store.outage(false);
  await cluster.clock.advance(10_000);
  cluster.store.outage(true);
  await cluster.clock.advance(offlineMs - 10_000);
  expect(await machine.up()).toEqual([]);
  await cluster.clock.advance(30_000);
  expect(await machine.up()).toEqual(['a.service']);
});

test('time in which the machine was suspended does not count as an outage', async () => {
  await begin(1);
  await cluster.write('a.service', sleeper);
  await untilCached();
  await rebootInto('everybody', 1);
  await cluster.clock.advance(10_000);
  await cluster.clock.jump(3_600_000);
  await cluster.clock.advance(offlineMs - 10_000);
  expect(await cluster.machine(1).up()).toEqual([]);
  await cluster.clock.advance(30_000);
  expect(await cluster.machine(1).up()).toEqual(['a.service']);
});

test('the cache of assignments is written only when they change [nightly]', async () => {
  await begin(1);
  const { cachedAssignments: disk } = cluster.machine(1);
  for (const unit of ['a', 'b', 'c', 'd']) await cluster.write(`${unit}.service`, sleeper);
  await untilCached();
  const { saves } = disk;
  expect(saves).toBeLessThanOrEqual(3);
  expect(disk.noted?.assignments.map(({ unit }) => unit)).toEqual([
    'a.service',
    'b.service',
    'c.service',
    'd.service',
  ]);
  expect(disk.noted?.files.size).toBe(1);
  await cluster.clock.advance(3_600_000);
  await cutPower(1);
  cluster.machine(1).start();
  await cluster.clock.advance(3_600_000);
  expect(disk.saves).toBe(saves);
  for (const unit of ['a', 'b', 'c', 'd']) await cluster.destroy(`${unit}.service`);
  await untilCached();
  expect(disk.noted?.assignments).toEqual([]);
  expect(disk.noted?.files.size).toBe(0);
});
