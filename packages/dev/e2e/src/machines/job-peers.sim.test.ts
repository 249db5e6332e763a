import { createExplainer } from '@muster/scheduler/explain/explainer';
import { MemoryCluster } from '@muster/sim/in-memory/cluster';

const [job, app] = ['migrate.service', 'app.service'];
const jobFile = (program: string): string =>
  `[Service]\nType=oneshot\nExecStart=/bin/${program}\n[X-Fleet]\nOnce=yes\n`;
const appFile = `[Unit]\nRequires=${job}\nAfter=${job}\n[Service]\nExecStart=/bin/app\n[X-Fleet]\nMachineOf=${job}\n`;

let cluster: MemoryCluster;
beforeEach(async () => {
  cluster = new MemoryCluster(3);
  await cluster.start();
  await cluster.write(job, jobFile('true'));
  await cluster.write(app, appFile);
  await cluster.clock.advance(15_000);
});
afterEach(() => cluster.stop());

describe.each<[string, () => unknown]>([
  [
    'its program fails',
    () => [2, 3].map((n) => cluster.machine(n).systemd.script(app, { exitCode: 1 })),
  ],
  ['a new content of the job has failed', () => cluster.write(job, jobFile('false'))],
])('a service that follows a job, and starts nowhere else because %s', (_, spoil) => {
  const units = () => cluster.machine(1).registry.units;
  const snapshot = async () => (await units().cluster()).snapshot();
  const asked = () => cluster.machine(1).systemd.asked.filter(({ unit }) => unit === app);

  beforeEach(async () => {
    await spoil();
    await cluster.clock.advance(15_000);
  });

  test('keeps its process in a drain', async () => {
    const origin = { by: 'test' };
    const task = { type: 'drain', state: 'draining', since: 0, units: 2, origin } as const;
    await units().writeMaintenance('m1', { task }, 0);
    await cluster.clock.advance(120_000);
    expect(await cluster.where(app)).toEqual([1]);
    expect(asked()).toEqual([{ type: 'start', unit: app }]);
    expect((await snapshot()).maintenance.get('m1')?.task).toMatchObject({
      state: 'drained',
      failed: { [app]: expect.any(String) as string },
    });
  });

  test('keeps its process in a move', async () => {
    const move = createExplainer().move(await snapshot(), app, 'm2');
    if (typeof move === 'string') throw new Error(move);
    const requester = { type: 'user', by: 'test' } as const;
    await units().writeMoves([{ ...move, reason: 'moved', asker: requester, failedOn: [] }], 0);
    await cluster.clock.advance(120_000);
    expect(await cluster.where(app)).toEqual([1]);
    expect(asked()).toEqual([{ type: 'start', unit: app }]);
    expect((await snapshot()).moves?.moves ?? []).toEqual([]);
  });
});
