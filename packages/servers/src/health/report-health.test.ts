import type { ServerHealth } from '@muster/core/recovery/server-health';
import { MemoryStore } from '@muster/registry/memory/memory-store';
import { healthOf, mebi, wellMember } from '../../../core/src/testing/servers.ts';
import { RosterStore } from '../../../registry/src/members/roster.ts';
import { until } from '../../../registry/src/testing/fixture.ts';
import { HealthReporter } from './report-health.ts';

const well = healthOf(1);
let memory: MemoryStore;
let roster: RosterStore;
let start: () => HealthReporter;

beforeEach(() => {
  memory = new MemoryStore();
  const store = memory.connect('m1');
  roster = new RosterStore(store, '/muster');
  start = () => new HealthReporter({ store, roster });
});

const stored = async (): Promise<ServerHealth | undefined> =>
  (await roster.read()).health.get(well.machine);

const sized = (databaseBytes: number): Partial<ServerHealth> => ({
  member: { ...wellMember, databaseBytes: databaseBytes * mebi },
});

test.each<[string, Partial<ServerHealth>, Partial<ServerHealth>, boolean]>([
  ['nothing', {}, {}, false],
  ['a small database that doubles', sized(1), sized(2), false],
  ['a twentieth more', sized(200), sized(210), false],
  ['a tenth more', sized(200), sized(220), true],
  ['a little that makes the database full', sized(1638), sized(1639), true],
  ['a little that makes the disk low', { freeBytes: 176 * mebi }, { freeBytes: 175 * mebi }, true],
  ['a member that stops', sized(1), { member: null }, true],
  ['a promotion', { member: { ...wellMember, isLearner: true } }, {}, true],
  ['a lost address', {}, { lacksAddress: true }, true],
  ['a full backup', {}, { fullBackupAt: 1 }, true],
  ['a failed backup', {}, { backup: { savedAt: 0, problem: 'no room' } }, true],
  ['due maintenance', {}, { due: { work: 'restart', problem: 'it did not start' } }, true],
])('after %s', async (_, before, after, isWritten) => {
  const reporter = start();
  await reporter.report(healthOf(1, before));
  const { revision } = memory;
  await reporter.report(healthOf(1, after));
  expect(await stored()).toEqual(healthOf(1, isWritten ? after : before));
  expect(memory.revision - revision).toBe(Number(isWritten));
});

test('a report ends with its lease, and is then written again', async () => {
  const reporter = start();
  await reporter.report(well);
  memory.expireLease('m1');
  expect(await stored()).toBeUndefined();
  await reporter.report(well);
  expect(await stored()).toEqual(well);
});

test('the next musterd puts an equal report on its own lease', async () => {
  await start().report(well);
  const { revision } = memory;
  await start().report(well);
  expect(memory.revision).toBe(revision + 1);
});

test("a report does not wake the machines' watch of the roster, unlike its neighbours", async () => {
  let calls = 0;
  const watch = roster.watch(memory.revision, () => (calls += 1));
  await start().report(well);
  await roster.beginDeparture('m2', 'drain');
  await roster.writeServers(await roster.read(), []);
  await until('two changes', () => calls >= 2);
  await roster.read();
  watch.close();
  expect(calls).toBe(2);
});

test('a report that cannot be parsed is left out, and does not hide the roster', async () => {
  memory.put(`/muster/roster/health/${well.machine}`, '{"machine":1}');
  expect((await roster.read()).health.size).toBe(0);
});

test('the roster is read again only after a write to etcd', async () => {
  const reporter = start();
  await reporter.report(well);
  const known = await roster.read();
  await reporter.report(well);
  expect(roster.lastRead).toBe(known);
  await reporter.report({ ...well, member: null });
  await reporter.report(well);
  expect(await stored()).toEqual(well);
});
