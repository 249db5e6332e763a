import { bumpRestartCounter } from '@muster/core/model/restart-counters';
import { SystemdUnavailableError } from '@muster/core/runtime/errors';
import { MemoryCluster } from '@muster/sim/in-memory/cluster';
import type { MemoryMachine } from '@muster/sim/in-memory/cluster';

// musterd is killed between the two checkpoints of a restart.

const unit = 'web.service';
const text = '[Service]\nExecStart=/bin/sleep infinity\nLoadCredential=key\n';
const slowToStop = `${text}ExecStop=/bin/sleep 20\n`;

let cluster: MemoryCluster;
let machine: MemoryMachine;

beforeEach(async () => {
  cluster = new MemoryCluster(2);
  await cluster.start();
  await cluster.setCredential('key', 'one');
  machine = cluster.machine(2);
});
afterEach(() => cluster.stop());

const write = (file: string, state: 'launched' | 'loaded' = 'launched'): Promise<void> =>
  cluster.write(unit, `${file}[X-Fleet]\nMachineID=m2\n`, state);
const restart = (): Promise<void> => cluster.changeCounters(unit, bumpRestartCounter);
const newCredential = (): Promise<void> => cluster.setCredential('key', 'two');
const newFile = (): Promise<void> => write(text.replace('infinity', '1d'));
const restarts = (): number => machine.systemd.asked.filter((job) => job.type === 'restart').length;

const orders: [string, () => Promise<void>][] = [
  ['a new credential', newCredential],
  ['a new file', newFile],
  ['a requested restart', restart],
];

/** Gives an order, and kills musterd in its request for the restart. */
async function killIn(order: () => Promise<void>, isAccepted: boolean): Promise<void> {
  const { systemd } = machine;
  const request = systemd.restart.bind(systemd);
  const calls: (() => void)[] = [];
  systemd.restart = async (name) => {
    if (isAccepted) await request(name);
    await new Promise<void>((end) => calls.push(end));
    throw new SystemdUnavailableError('musterd was killed');
  };
  await order();
  expect(calls).toHaveLength(1);
  const killed = machine.kill(1_000);
  for (const end of calls) end();
  await killed;
  systemd.restart = request;
}

async function startMusterd(ms = 60_000): Promise<void> {
  cluster.store.expireLease(machine.id);
  machine.start();
  await cluster.clock.advance(ms);
}

async function isAnswered(): Promise<boolean> {
  const [state] = await cluster.states(unit);
  const [assignment] = machine.registry.agent.snapshot().assignments;
  return state?.activeState === 'active' && state.answers === assignment?.modRevision;
}

describe.each([
  ['has accepted', true],
  ['has not got', false],
])('if systemd %s the request', (_, isAccepted) => {
  test.each(orders)('the unit is restarted once for %s', async (_order, order) => {
    await write(text);
    await killIn(order, isAccepted);
    await startMusterd();
    expect([restarts(), await isAnswered()]).toEqual([1, true]);
  });

  test('a loaded unit that runs is restarted once for a new credential', async () => {
    await write(text, 'loaded');
    await machine.systemd.start(unit);
    await cluster.clock.advance(2_000);
    await killIn(newCredential, isAccepted);
    await startMusterd();
    expect([restarts(), await isAnswered()]).toEqual([1, true]);
  });
});

test.each(orders)('%s that comes while musterd is away gets its own restart', async (_, order) => {
  await write(text);
  await killIn(restart, true);
  await order();
  await startMusterd();
  expect([restarts(), await isAnswered()]).toEqual([2, true]);
});

test('a restart that still stops the old run is awaited, and not answered before', async () => {
  await write(slowToStop);
  await killIn(newCredential, true);
  await startMusterd(10_000);
  expect([restarts(), await isAnswered()]).toEqual([1, false]);
  await cluster.clock.advance(20_000);
  expect([restarts(), await isAnswered()]).toEqual([1, true]);
});

test('a unit that somebody has stopped since is started', async () => {
  await write(text);
  await killIn(restart, true);
  await machine.systemd.stop(unit);
  await startMusterd();
  expect(await isAnswered()).toBe(true);
});
