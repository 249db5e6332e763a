import { requestUnitMove } from '@muster/control/machines/move-unit';
import { requestDrain } from '@muster/control/machines/write-maintenance';
import { retryFailedChange } from '@muster/control/rolling-updates/retry-change';
import { waitForUnits } from '@muster/control/units/wait';
import { writeUnits } from '@muster/control/units/write-units';
import type { UnitWriteRequest, UnitWriteResultBody } from '@muster/protocol/bodies';
import { createExplainer } from '@muster/scheduler/explain/explainer';
import { fileOf, ProjectCluster, service, template } from './project-cluster.ts';

// The effects of users' requests while a change has failed, and the reports of their waits.

let cluster: ProjectCluster;
beforeEach(async () => {
  cluster = new ProjectCluster(3);
  await cluster.start();
});
afterEach(() => cluster.stop());

const web = (n: number): string => `web@${n}.service`;
const all = [1, 2, 3].map(web);
const start = { desiredState: 'launched', startFailed: true } as const;
const stop = { desiredState: 'loaded', stop: true } as const;
const { signal } = new AbortController();
const explainer = createExplainer();

function writer(): Parameters<typeof requestUnitMove>[0] {
  const { units } = cluster.machine(1).registry;
  return { units, explainer, clock: cluster.clock, signal, origin: { by: 'operator' } };
}

function write(...requests: UnitWriteRequest[]): Promise<readonly UnitWriteResultBody[]> {
  const inspector = { status: () => Promise.resolve('') };
  const options = { ...writer(), inspector };
  return writeUnits({ ...options, self: { machineId: 'm1' } }, requests, { by: 'operator' });
}

/** Waits as musterctl does. @returns what is said of each unit, by name */
async function wait(
  units: string[],
  rolling: boolean | null,
  until: 'launched' | 'loaded' = 'launched',
) {
  const said: Record<string, string> = {};
  const view = await writer().units.cluster();
  const { revision: afterRevision } = cluster.store;
  const request = { units, until, rolling, afterRevision, machines: null, timeoutMs: 120_000 };
  const progress = { isOver: false };
  void waitForUnits({
    ...writer(),
    view,
    request,
    send: (lines) => {
      for (const line of lines) {
        if (line.type === 'done') said[line.unit] = 'done';
        if (line.type === 'failed') said[line.unit] = line.reason;
        if (line.type === 'end') progress.isOver = true;
      }
    },
  });
  while (!progress.isOver) await cluster.clock.advance(250);
  return said;
}

function roll(program: string, fleet = ''): Promise<readonly UnitWriteResultBody[]> {
  const file = fileOf(program, fleet);
  return write(...all.map((name) => ({ name, file, ...start, replace: true, rolling: true })));
}

/** Lets a unit fail on all machines, whatever its file; false: it runs again. */
function breakUnit(name: string, isBroken: boolean): void {
  for (const { systemd } of cluster.machines)
    systemd.script(name, isBroken ? { exitCode: 203, isOneshot: true } : {});
}

describe('in a stuck rollout', () => {
  const good = { 'web@2': 'v1', 'web@3': 'v1' };
  beforeEach(async () => {
    await cluster.apply({ units: template('web', 3) });
    await cluster.apply({ units: template('web', 3, 'missing') });
  });

  test.each<[string, Omit<UnitWriteRequest, 'name'>[]]>([
    ['restart', [{ restart: true }]],
    ['stop and start', [stop, start]],
    ['unload and start', [{ desiredState: 'inactive' }, start]],
    ['load and restart', [{ desiredState: 'loaded' }, { restart: true }]],
  ])('%s runs a waiting instance with its last healthy version', async (_, requests) => {
    const { jobs } = cluster;
    let results: readonly UnitWriteResultBody[] = [];
    for (const request of requests) {
      await cluster.clock.advance(3000);
      results = await write({ name: web(3), ...request });
    }
    expect(results).toMatchObject([{ getsGoodFile: true, failedChange: { unit: web(1) } }]);
    expect(await wait([web(3)], false)).toEqual({ [web(3)]: 'done' });
    expect(await cluster.programs()).toEqual(good);
    expect(cluster.jobs).toBeGreaterThan(jobs);
  });

  test('an added instance gets the last healthy version, and the correction in its turn', async () => {
    expect(await write({ name: web(4), ...start })).toMatchObject([{ getsGoodFile: true }]);
    expect(await wait([web(4)], null)).toEqual({ [web(4)]: 'done' });
    expect(await cluster.programs()).toEqual({ ...good, 'web@4': 'v1' });
    expect(await cluster.apply({ units: template('web', 4, 'v2') })).toMatchObject({
      state: 'done',
    });
    expect(Object.values(await cluster.programs())).toEqual(['v2', 'v2', 'v2', 'v2']);
  });

  test('a start of a running instance succeeds, but a repeated change does not', async () => {
    expect(await write({ name: web(2), ...start })).toMatchObject([{ result: 'unchanged' }]);
    expect(await wait([web(2)], false)).toEqual({ [web(2)]: 'done' });
    await roll('missing');
    expect((await wait(all, true))[web(2)]).toMatch(
      /^it stays as it was: web@1.service has failed/,
    );
    expect(await cluster.programs()).toEqual(good);
  });

  test('a rolling restart is refused, and replace forces the stored file', async () => {
    await expect(write({ name: web(2), restart: true, rolling: true })).rejects.toThrow(
      'rollout undo shop',
    );
    await write({ name: web(2), ...start, replace: true });
    await cluster.clock.advance(3000);
    expect(await cluster.programs()).toEqual({ 'web@3': 'v1' });
  });

  test('a stop of the failed instance gives no other one the failed version', async () => {
    await write({ name: web(1), ...stop });
    expect(await wait([web(1)], false, 'loaded')).toEqual({ [web(1)]: 'done' });
    await cluster.clock.advance(10_000);
    expect(await cluster.programs()).toEqual(good);
  });

  test('a move of the failed instance says that it gets the last healthy version', async () => {
    const [here] = (await cluster.snapshot()).assignments.get(web(1))?.keys() ?? [];
    const begun = await requestUnitMove(writer(), web(1), here === 'm1' ? 'm2' : 'm1');
    expect(begun.getGoodFile).toEqual([web(1)]);
    await cluster.clock.advance(20_000);
    expect(await cluster.programs()).toEqual({ ...good, 'web@1': 'v1' });
  });
});

test('a restart on one machine does not release a pending rolling restart of a global unit', async () => {
  const name = 'all.service';
  await write({ name, file: fileOf('v1', 'Global=true'), ...start });
  await cluster.clock.advance(5000);
  const file = fileOf('missing', 'Global=true');
  await write({ name, file, restart: true, replace: true, rolling: true });
  expect((await wait([name], true))[name]).toContain('203/EXEC');
  await cluster.clock.advance(3000);
  const asked = (): number[] => cluster.machines.map(({ systemd }) => systemd.asked.length);
  const before = asked();
  await write({ name, restart: { machines: ['m3'] } });
  await cluster.clock.advance(10_000);
  expect(asked().map((count, i) => count - (before[i] ?? 0))).toEqual([0, 0, 1]);
  expect(await cluster.where(name)).toEqual([2, 3]);
});

describe('outside of projects', () => {
  beforeEach(async () => {
    await write(...all.map((name) => ({ name, file: fileOf('v1'), ...start })));
    await cluster.clock.advance(5000);
  });

  test('a wait ends only when the change is complete', async () => {
    expect(await roll('v2')).toMatchObject(all.map(() => ({ isRolling: true })));
    expect(Object.values(await wait(all, true))).toEqual(['done', 'done', 'done']);
    expect((await cluster.snapshot()).changes.size).toBe(0);
  });

  test('a failure is reported when the instance is back', async () => {
    await roll('missing', 'Rollback=yes');
    const reason = '203/EXEC; it is back on its last working version';
    const waiting = `it stays as it was: ${web(1)} has failed (${reason})`;
    expect(await wait(all, true)).toEqual({
      [web(1)]: reason,
      [web(2)]: waiting,
      [web(3)]: waiting,
    });
    expect(Object.values(await cluster.programs())).toEqual(['v1', 'v1', 'v1']);
  });

  test('a change that is repeated after a repair goes on', async () => {
    breakUnit(web(1), true);
    await roll('v2');
    expect((await wait(all, true))[web(3)]).toContain('it stays as it was');
    breakUnit(web(1), false);
    await cluster.clock.advance(1000);
    await roll('v2');
    expect(Object.values(await wait(all, true))).toEqual(['done', 'done', 'done']);
  });

  test.each(['', 'Rollback=yes', 'MaxUnavailable=0'])(
    'a retry fails again until the cause is gone: %s',
    async (fleet) => {
      const retry = () => retryFailedChange(writer(), { unit: 'web@.service' });
      expect(await retry()).toMatchObject({ result: 'nothing', units: [] });
      breakUnit(web(1), true);
      await roll('v2', fleet);
      await cluster.clock.advance(60_000);
      expect(await retry()).toMatchObject({ result: 'begun', units: all });
      expect((await wait(all, true))[web(3)]).toContain('it stays as it was');
      await cluster.clock.advance(60_000);
      expect(await cluster.programs()).toMatchObject({ 'web@2': 'v1', 'web@3': 'v1' });
      breakUnit(web(1), false);
      expect(await retry()).toMatchObject({ result: 'begun' });
      expect(Object.values(await wait(all, true))).toEqual(['done', 'done', 'done']);
      expect(Object.values(await cluster.programs())).toEqual(['v2', 'v2', 'v2']);
    },
  );
});

describe('with a check', () => {
  const checked = (program: string, health: string, fleet = ''): string =>
    fileOf(`${program}\nEnvironment=HEALTH=${health}`, `Check=http://:80/up\n${fleet}`);

  test('a start waits for the first pass, and fails with the answer', async () => {
    const [slow, sick] = ['slow.service', 'sick.service'];
    await write(
      { name: slow, file: checked('v1', 'after-3'), ...start },
      { name: sick, file: checked('v1', 'never'), ...start },
    );
    expect(await wait([slow], null)).toEqual({ [slow]: 'done' });
    expect(await cluster.states(slow)).toMatchObject([{ check: { status: 'passing' } }]);
    expect((await wait([sick], null))[sick]).toMatch(/^unhealthy: GET .*: 500$/);
  });

  test.each(['', 'Rollback=no'])(
    'nothing starts the failed file anywhere new: %s',
    async (fleet) => {
      const units = (file: string) => template('web', 3).map((each) => ({ ...each, file }));
      await cluster.apply({ units: units(checked('v1', 'after-3', fleet)) });
      const bad = await cluster.apply({ units: units(checked('v2', 'never', fleet)) });
      expect(bad).toMatchObject({ state: 'stuck' });
      const steps = [
        () => write({ name: web(3), restart: true }, { name: web(4), ...start }),
        () => write({ name: web(1), ...stop }),
        () => requestDrain(writer(), 'm2', {}),
        async () => {
          await cluster.machine(3).kill();
          cluster.machine(3).reboot();
          cluster.store.expireLease('m3');
        },
      ];
      for (const step of steps) {
        await step();
        await cluster.clock.advance(60_000);
        const { 'web@1': _, ...others } = await cluster.programs();
        expect(others).toEqual({ 'web@2': 'v1', 'web@3': 'v1', 'web@4': 'v1' });
      }
    },
  );

  test.each(['', 'Rollback=no'])(
    'a retry completes the rollout when the check passes: %s',
    async (fleet) => {
      const units = (file: string) => template('web', 3).map((each) => ({ ...each, file }));
      await cluster.apply({ units: units(checked('v1', 'after-3', fleet)) });
      await cluster.begin({ units: units(checked('v2', 'never', fleet)) });
      await cluster.clock.advance(60_000);
      for (const { prober } of cluster.machines) for (const name of all) prober.set(name, 'passes');
      expect(await retryFailedChange(writer(), { project: 'shop' })).toMatchObject({
        result: 'begun',
      });
      expect(await cluster.rollout()).toMatchObject({ state: 'done' });
      expect(Object.values(await cluster.programs())).toEqual(['v2', 'v2', 'v2']);
    },
  );
});

test('a retry helps a first deploy, and runs a failed job with Once=yes again', async () => {
  const file = '[Service]\nType=oneshot\nExecStart=/bin/migrate\n[X-Fleet]\nOnce=yes\n';
  const units = [{ ...service('migrate'), file }, service('api'), service('db')];
  for (const name of ['migrate.service', 'api.service']) breakUnit(name, true);
  expect(await cluster.apply({ units })).toMatchObject({ state: 'stuck' });
  await cluster.clock.advance(5000);
  for (const name of ['migrate.service', 'api.service']) breakUnit(name, false);
  const { jobs } = cluster;
  const retry = () => retryFailedChange(writer(), { project: 'shop' });
  expect(await retry()).toMatchObject({
    result: 'begun',
    number: 1,
    runAgain: ['migrate.service'],
  });
  expect(await retry()).toMatchObject({ result: 'nothing' });
  expect(await cluster.rollout()).toMatchObject({ state: 'done' });
  expect(cluster.jobs).toBe(jobs + 2);
});

test('a retry does not restart all instances that fail a wrong check', async () => {
  const units = (check: string) =>
    template('web', 3, 'v1', `Ports=80\nRollback=no\nCheck=${check}`);
  await cluster.apply({ units: units('/up') });
  await cluster.begin({ units: units('/wrong') });
  await cluster.clock.advance(60_000);
  const { jobs } = cluster;
  await retryFailedChange(writer(), { project: 'shop' });
  await cluster.clock.advance(60_000);
  expect([cluster.jobs - jobs, (await cluster.rollout()).state]).toEqual([1, 'stuck']);
});
