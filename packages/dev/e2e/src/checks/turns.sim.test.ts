import { ProjectCluster, service, template } from '../projects/project-cluster.ts';

let cluster: ProjectCluster;
beforeEach(async () => {
  cluster = new ProjectCluster(3);
  await cluster.start();
});
afterEach(() => cluster.stop());

const withHealth = (health: string, fleet = ''): string =>
  `Ports=8080\nCheck=/up\n${fleet}\n[Service]\nEnvironment=HEALTH=${health}`;

const web = ['web@1.service', 'web@2.service', 'web@3.service'];

/** The number of copies that would answer a client. */
function answering(names: readonly string[]): number {
  const answers = cluster.machines.flatMap(({ prober }) => names.map((n) => prober.answerOf(n)));
  return answers.filter((answer) => answer === 'passes').length;
}

/** Lets time pass. @returns the fewest copies that have answered at a time */
async function fewestWithin(ms: number, names: readonly string[]): Promise<number> {
  let fewest = Infinity;
  for (let passed = 0; passed < ms; passed += 250) {
    await cluster.clock.advance(250);
    fewest = Math.min(fewest, answering(names));
  }
  return fewest;
}

test('the only instance answers throughout a bad and a good revision', async () => {
  const app = (program: string, health: string) => ({
    units: [service('app', program, withHealth(health))],
  });
  await cluster.apply(app('v1', 'after-3'));
  await cluster.begin(app('v2', 'never'));
  expect(await fewestWithin(45_000, ['app.service'])).toBe(1);
  expect(await cluster.rollout()).toMatchObject({
    state: 'stuck',
    why: expect.stringContaining('/up: 500'),
  });
  expect(await cluster.programs()).toEqual({ app: 'v1' });
  const [change] = (await cluster.plan(app('v3', 'after-3'))).changes;
  expect(change?.way?.order).toBe('successor-first');
  await cluster.begin(app('v3', 'after-3'));
  expect(await fewestWithin(30_000, ['app.service'])).toBe(1);
  expect(await cluster.rollout()).toMatchObject({
    state: 'done',
    units: [{ machines: change?.placement?.machines }],
  });
  expect(await cluster.programs()).toEqual({ app: 'v3' });
});

test('the undo of a complete change replaces all unhealthy instances at once', async () => {
  await cluster.apply({ units: template('web', 3, 'v1', withHealth('after-3')) });
  const late = { units: template('web', 3, 'v2', withHealth('until-60')) };
  expect(await cluster.apply(late)).toMatchObject({ state: 'done' });
  await cluster.clock.advance(70_000);
  await cluster.begin({ undo: 0 });
  const counts = new Set<number>();
  for (let ms = 0; ms < 20_000; ms += 1_000) {
    counts.add(answering(web));
    await cluster.clock.advance(1_000);
  }
  expect([...counts]).toEqual([0, 3]);
  expect(await cluster.rollout()).toMatchObject({ state: 'done' });
});

test('CheckRestartSec= restarts a copy that hangs, but only one if all fail', async () => {
  await cluster.apply({ units: template('web', 3, 'v1', withHealth('ok', 'CheckRestartSec=10s')) });
  const asked = (): number[] => cluster.machines.map(({ systemd }) => systemd.asked.length);
  const [number = 0] = await cluster.where('web@2.service');
  const { jobs } = cluster;
  cluster.machine(number).prober.setForRun('web@2.service', 'hangs');
  await cluster.clock.advance(60_000);
  expect([answering(web), cluster.jobs - jobs]).toEqual([3, 1]);
  const before = asked();
  for (const { prober } of cluster.machines) for (const name of web) prober.set(name, 'fails');
  await cluster.clock.advance(300_000);
  expect(asked().filter((count, i) => count !== before[i])).toHaveLength(1);
});
