import { createApiClient } from '@muster/client/client';
import { totalUsage } from './machine-usage.ts';
import { ApiFixture, here } from '../testing/fixture.ts';

const use = (unit: string, memoryBytes: number | null, cpuNs: number | null) => ({
  unit,
  memoryBytes,
  cpuNs,
  tasks: 2,
});

test.each([
  ['no unit is up', [], [], { memoryBytes: null, cpus: null, tasks: null }],
  [
    'two units',
    [use('a', 10, 0), use('b', 20, 1e9)],
    [use('a', 11, 2.5e8), use('b', 20, 1.5e9)],
    { memoryBytes: 31, cpus: 1.5, tasks: 4 },
  ],
  [
    'values that the kernel does not measure are null',
    [use('a', null, null)],
    [use('a', null, null)],
    { memoryBytes: null, cpus: null, tasks: 2 },
  ],
  [
    'a unit that was started between the measurements has no CPU usage',
    [use('a', 10, 5e9)],
    [use('a', 10, 1e6), use('new', 20, 4e9)],
    { memoryBytes: 30, cpus: 0, tasks: 4 },
  ],
])('%s', (_situation, before, after, total) => {
  expect(totalUsage(before, after, 500)).toEqual(total);
});

describe('GET /v1/machines/ID/use', () => {
  let fixture: ApiFixture;
  afterEach(() => fixture.close());

  test('measures the units that are assigned to the machine, except slices', async () => {
    const measured: (readonly string[])[] = [];
    fixture = await ApiFixture.open({
      ownUnits: () => ['a.service', 'all.slice'],
      inspector: {
        status: async () => '',
        use: async (units) => {
          measured.push(units);
          return units.map((unit) => use(unit, 4096, measured.length * 1e9));
        },
        journal: async function* () {},
      },
    });
    const client = createApiClient({ endpoint: `unix:${fixture.socketPath}` });
    const usage = await client.machineUse(here);
    expect(usage).toEqual({ machine: here, memoryBytes: 4096, cpus: expect.any(Number), tasks: 2 });
    expect(usage.cpus).toBeGreaterThan(0);
    expect(measured).toEqual([['a.service'], ['a.service']]);
  });

  test('reports a machine that is absent or unreachable', async () => {
    fixture = await ApiFixture.open();
    const there = 'b'.repeat(32);
    expect(await fixture.request('GET', `/v1/machines/${there}/use`)).toMatchObject({
      status: 502,
    });
    fixture.cluster.addMachine(there, '10.0.0.2');
    const answer = await fixture.request('GET', `/v1/machines/${there}/use`);
    expect(answer).toMatchObject({ status: 502 });
    expect(answer.text).toContain('has no TCP listener');
    fixture.cluster.addMachine(there, null);
    const unknown = await fixture.request('GET', `/v1/machines/${there}/use`);
    expect(unknown.text).toContain('has not found an address of its own (no default route');
  });
});

describe('GET /v1/machines', () => {
  let fixture: ApiFixture;
  afterEach(() => fixture.close());

  test('shows the allocated resources of each machine', async () => {
    fixture = await ApiFixture.open();
    fixture.cluster.addMachine(here, '10.0.0.1', {
      capacity: { cpus: 2, memoryBytes: 1000, diskBytes: 5000 },
    });
    const client = createApiClient({ endpoint: `unix:${fixture.socketPath}` });
    const file = (fleet: string): string => `[Service]\nExecStart=/x\n[X-Fleet]\n${fleet}\n`;
    await client.writeUnits([
      { name: 'a.service', file: file('MemoryReservation=10%\nCPUReservation=0.5') },
      { name: 'b.service', file: file('MemoryReservation=300\nDiskReservation=7') },
      { name: 'c.service', file: file('MemoryReservation=300') },
    ]);
    await fixture.cluster.assign('a.service', here);
    await fixture.cluster.assign('b.service', here);
    const [machine] = await client.machines();
    expect(machine?.promised).toEqual({ cpus: 0.5, memoryBytes: 400, diskBytes: 7, tasks: 0 });
  });
});
