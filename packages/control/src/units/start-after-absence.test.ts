import { PlacedCluster } from '../../../registry/src/testing/placed-cluster.ts';
import { writeUnits } from './write-units.ts';

const machine = '1'.repeat(32);
const service = '[Service]\nExecStart=/bin/sleep 1000\n';

let cluster: PlacedCluster;

beforeEach(() => {
  cluster = new PlacedCluster();
  cluster.addMachine(machine, '10.0.0.1');
});

afterEach(() => cluster.close());

/** Sends the request of `musterctl start`. `active` is what systemd says if it is asked. */
async function start(names: readonly string[], file: string, active = ''): Promise<void> {
  const options = {
    units: cluster.units,
    inspector: { status: async () => `Active: ${active}` },
    self: { machineId: machine },
  };
  const request = { file, desiredState: 'launched', startFailed: true } as const;
  const requests = names.map((name) => ({ name, ...request }));
  await writeUnits(options, requests, { by: 'test' });
}

/** Launches units on the machine. They have no state, as after the end of the machine's lease. */
async function launch(count: number, file = service): Promise<string[]> {
  const names = Array.from({ length: count }, (_, i) => `u${i}.service`);
  await start(names, file);
  for (const name of names) await cluster.assign(name, machine);
  return names;
}

async function loseLeaseAndReturn(): Promise<void> {
  await cluster.removeMachine(machine);
  cluster.addMachine(machine, '10.0.0.1');
}

/** Returns how many starts are stored for the first unit on the machine. */
async function storedStarts(): Promise<number> {
  return (await cluster.unit('u0.service'))?.perMachine?.[machine]?.starts ?? 0;
}

describe.each([
  ['one unit, which is read from etcd', 1],
  ['many units, which are read from the snapshot', 11],
])('a start of %s,', (_, count) => {
  test('is stored for an absent machine', async () => {
    const names = await launch(count);
    await cluster.removeMachine(machine);

    await start(names, service);

    expect(await storedStarts()).toBe(1);
  });

  test('is stored for a machine that is back, but has not reported yet', async () => {
    const names = await launch(count);
    await loseLeaseAndReturn();

    await start(names, service);

    expect(await storedStarts()).toBe(1);
  });

  test('is not stored while the first start is on its way', async () => {
    await start(await launch(count), service);

    expect(await storedStarts()).toBe(0);
  });

  test('is not stored once the machine has reported that the unit runs', async () => {
    const names = await launch(count);
    await loseLeaseAndReturn();
    for (const name of names) cluster.report(await cluster.assign(name, machine));

    await start(names, service);

    expect(await storedStarts()).toBe(0);
  });

  test('does not repeat a oneshot on an absent machine', async () => {
    const oneshot = `${service}Type=oneshot\n`;
    const names = await launch(count, oneshot);
    await cluster.removeMachine(machine);

    await start(names, oneshot);

    expect(await storedStarts()).toBe(0);
  });
});

test.each([
  ['inactive (dead)', 1],
  ['active (running)', 0],
])('a machine that is back and answers %s gets %i starts', async (active, expected) => {
  const names = await launch(1);
  await loseLeaseAndReturn();

  await start(names, service, active);

  expect(await storedStarts()).toBe(expected);
});
