import { MemoryStore } from '../memory/memory-store.ts';
import { put } from '../store/store.ts';
import type { Store } from '../store/store.ts';
import { RosterStore } from './roster.ts';
import { MaintenanceTurnStore } from './turn-store.ts';

const server = { hostname: 'm', address: '', isReady: true, isEndpoint: true, lostMember: null };
const turn = { machine: 'm1', work: 'restart', isConfirmed: false } as const;
const snapshot = { serverTurn: null, lastCordon: 0, restore: null, leader: null };

let store: Store;
let roster: RosterStore;
let turns: MaintenanceTurnStore;
beforeEach(async () => {
  store = new MemoryStore().connect('m1');
  roster = new RosterStore(store, '/muster');
  turns = new MaintenanceTurnStore(store, '/muster');
  await roster.changeServers(() => ['m1', 'm2'].map((machine) => ({ ...server, machine })));
});

test.each([
  'last-cordon',
  'roster/departure/m2',
  'roster/servers',
  'roster/turn',
  'restore',
  'leader',
])('a turn is not given if %s was written after the decision', async (path) => {
  const before = await roster.read();
  await store.txn({ success: [put(`/muster/${path}`, '{"servers":[]}')] });
  expect(await turns.give(turn, snapshot, before)).toBe(false);
  expect((await roster.read()).turn).toBeUndefined();
});

test('the step of a reboot that was decided before a turn is refused', async () => {
  expect(await turns.give(turn, snapshot, await roster.read())).toBe(true);
  const compare = [{ target: 'mod', key: '/muster/last-cordon', equals: 0 } as const];
  expect((await store.txn({ compare, success: [] })).succeeded).toBe(false);
});

test('a server cannot end or fail a later turn', async () => {
  await turns.give(turn, snapshot, await roster.read());
  const { turn: given } = await roster.read();
  const earlier = { ...turn, modRevision: 1 };
  await turns.end(earlier);
  await turns.fail(earlier, 'late');
  expect(given).toMatchObject(turn);
  expect((await roster.read()).turn).toEqual(given);
});
