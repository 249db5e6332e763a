// suite: nightly
import { ProjectCluster, template } from './project-cluster.ts';

let cluster: ProjectCluster;
beforeEach(async () => {
  cluster = new ProjectCluster(3);
  await cluster.start();
});
afterEach(() => cluster.stop());

const web = (count: number, program: string, fleet = '') => ({
  units: template('web', count, program, `Ports=8080\n${fleet}`),
});

const programs = async (): Promise<string[]> => Object.values(await cluster.programs());

describe.each(['web@1', 'web@2', 'web@3'])('when the machine of %s is lost', (lost) => {
  beforeEach(async () => {
    await cluster.apply(web(3, 'v1'));
    const [id] = (await cluster.snapshot()).assignments.get(`${lost}.service`)?.keys() ?? [];
    const number = cluster.machines.findIndex((machine) => machine.id === id) + 1;
    cluster.via = (number % 3) + 1;
    await cluster.machine(number).kill();
    cluster.machine(number).reboot();
    cluster.store.expireLease(cluster.machine(number).id);
    await cluster.clock.advance(60_000);
    await cluster.apply(web(3, 'v2'));
  });

  test('a fix is stuck, and the reason names the option', async () => {
    const { state, why } = await cluster.rollout();
    expect([state, why]).toEqual(['stuck', expect.stringContaining('MaxUnavailable=1')]);
  });

  test('a higher MaxUnavailable= brings a fix to the others', async () => {
    expect(await cluster.apply(web(3, 'v2', 'MaxUnavailable=2'))).toMatchObject({ state: 'done' });
    expect(await programs()).toEqual(['v2', 'v2']);
  });

  test('a rename is no lower count, so the old instances still wait', async () => {
    await cluster.apply({ units: template('www', 3, 'missing', 'Ports=9090'), prune: true });
    await cluster.clock.advance(30_000);
    expect(await programs()).toEqual(['v1', 'v1']);
  });

  test('fewer instances bring a fix to the others', async () => {
    await cluster.begin({ ...web(2, 'v2'), prune: true });
    for (let ms = 0; ms < 30_000; ms += 100) {
      await cluster.clock.advance(100);
      expect(await programs()).not.toEqual([]);
    }
    expect(await cluster.rollout()).toMatchObject({ state: 'done' });
    expect(await programs()).toEqual(['v2', 'v2']);
  });
});

describe('with an instance that has never had a machine', () => {
  beforeEach(() => cluster.apply(web(3, 'v1')));

  test('a higher MaxUnavailable= brings a fix to the others, and the rollout names the rest', async () => {
    expect(await cluster.apply(web(4, 'v2', 'MaxUnavailable=2'))).toMatchObject({
      state: 'stuck',
      why: expect.stringMatching(/^web@4.service: no machine can take it/),
    });
    expect(await programs()).toEqual(['v2', 'v2', 'v2']);
  });

  test('fewer instances bring a fix to the others', async () => {
    const { state, units } = await cluster.apply(web(4, 'v2'));
    expect([state, units[1]?.reason]).toEqual([
      'stuck',
      expect.stringContaining('MaxUnavailable=1'),
    ]);
    expect(await cluster.apply({ ...web(3, 'v2'), prune: true })).toMatchObject({ state: 'done' });
    expect(await programs()).toEqual(['v2', 'v2', 'v2']);
  });
});
