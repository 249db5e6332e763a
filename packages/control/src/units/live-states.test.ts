import type { Machine } from '@muster/core/model/machine';
import type { UnitState } from '@muster/core/model/unit-state';
import { openFakeRegistry } from '../../../registry/src/fake-registry.ts';
import { MemoryStore } from '../../../registry/src/memory/memory-store.ts';
import { assignment, state as up, unit } from '../testing/active-unit.ts';
import { fakePeers } from '../testing/fake-peers.ts';
import { queryLiveUnitStates } from './live-states.ts';
import type { LiveStateOptions } from './live-states.ts';
import { readPlacements } from './unit-placements.ts';

const registry = openFakeRegistry(new MemoryStore(), { machineId: 'm1' });
afterAll(() => registry.close());

/** machine → the output of `systemctl status` there. A machine without one never answers. */
type Answers = Readonly<Record<string, string | Error>>;

function machinesWith(answers: Answers, asked: string[] = []): LiveStateOptions {
  const statusOf = (machine: string): Promise<string> => {
    asked.push(machine);
    const answer = answers[machine];
    if (answer === undefined) return new Promise(() => {});
    return answer instanceof Error ? Promise.reject(answer) : Promise.resolve(answer);
  };
  return {
    units: {
      ...registry.units,
      machine: async (id) => ({ apiUrl: `http://${id}` }) as Machine,
    },
    inspector: { status: () => statusOf('m1') },
    peers: fakePeers(async ({ machine }) => ({ status: 200, text: await statusOf(machine) })),
    self: { machineId: 'm1' },
  };
}

/** Returns a line for each machine that has answered. */
async function read(machines: readonly string[], answers: Answers): Promise<string[]> {
  const copies = machines.map((machine) => ({ unit: unit.name, machine }));
  const found = (await queryLiveUnitStates(copies, machinesWith(answers))).get(unit.name) ?? [];
  return [...found].map(([machine, now]) => `${machine} ${now.activeState} ${now.subState}`);
}

const status = (active: string): string => `● a.service\n     Active: ${active} since Fri\n`;

test.each([
  ['inactive (dead)', 'inactive dead'],
  ['deactivating (stop-sigterm)', 'deactivating stop-sigterm'],
  ['failed (Result: signal)', 'failed failed'],
  ['active (running)', 'active running'],
  ['active', 'active active'],
  ['activating (auto-restart) (Result: exit-code)', 'activating auto-restart'],
])('%s is read on this machine and on another one', async (active, expected) => {
  expect(await read(['m1'], { m1: status(active) })).toEqual([`m1 ${expected}`]);
  expect(await read(['m2'], { m2: status(active) })).toEqual([`m2 ${expected}`]);
});

test('machines that fail or do not answer are left out', async () => {
  const answers = { m2: status('inactive (dead)'), m3: new Error('no bus'), m4: '' };
  expect(await read(['m1', 'm2', 'm3', 'm4'], answers)).toEqual(['m2 inactive dead']);
});

test('no machine is asked for many copies', async () => {
  const many = Array.from({ length: 11 }, () => 'm1');
  expect(await read(many, { m1: status('inactive (dead)') })).toEqual([]);
});

/** Returns who was asked, and where the unit counts as down if m1 says that it has failed. */
async function locate(report: Partial<UnitState>, silentMachines = 0): Promise<object> {
  const asked: string[] = [];
  const options = machinesWith({ m1: status('failed (Result: exit-code)') }, asked);
  const silent = Array.from({ length: silentMachines }, (_, i) => ({
    ...assignment,
    machine: `silent-${i}`,
  }));
  const records = { assignments: [assignment, ...silent], states: [{ ...up, ...report }] };
  const detail = { revision: 1, unit, file: null, failures: null, change: null, ...records };
  const units = { ...options.units, detail: async () => detail };
  const found = (await readPlacements(units, [unit], options)).get(unit.name);
  return { asked, failed: [...(found?.failed ?? [])], ended: [...(found?.ended ?? [])] };
}

const failed = { asked: ['m1'], failed: ['m1'], ended: [] };
const ended = { asked: ['m1'], failed: [], ended: ['m1'] };

test.each<[string, Partial<UnitState>, object]>([
  ['is active', {}, failed],
  ['is starting', { activeState: 'activating', subState: 'start' }, failed],
  ['waits for a restart', { activeState: 'activating', subState: 'auto-restart' }, failed],
  ['has not got its start yet', { answers: 1 }, ended],
  ['has failed', { activeState: 'failed', subState: 'failed' }, { ...failed, asked: [] }],
  ['has ended', { activeState: 'inactive', subState: 'dead' }, { ...ended, asked: [] }],
])('a unit that %s by its report is found down after a failure', async (_, report, expected) => {
  expect(await locate(report)).toEqual(expected);
});

test('many machines without a report do not keep the others from being asked', async () => {
  expect(await locate({}, 10)).toEqual(failed);
});
