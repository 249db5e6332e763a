import { ProjectCluster, template } from './project-cluster.ts';

jest.setTimeout(120_000);

const routed = 'Ports=auto\nRoute=shop.test\nMinReadySec=1s';
const blueGreen = `${routed}\nStrategy=blue-green`;

let cluster: ProjectCluster;

beforeEach(async () => {
  cluster = new ProjectCluster(1);
  cluster.machine(1).start();
  await cluster.clock.advance(2_000);
});
afterEach(() => cluster.stop());

async function plannedChange(fleet: string) {
  const { changes } = await cluster.plan({ units: template('web', 1, 'v2', fleet) });
  return changes.find(({ unit }) => unit === 'web@1.service');
}

test('a plan suggests the option for a restart that makes requests wait', async () => {
  await cluster.apply({ units: template('web', 1, 'v1', routed) });
  expect((await plannedChange(routed))?.warnings).toContainEqual(
    expect.stringMatching(/^requests wait while it restarts: Strategy=blue-green/),
  );
  const change = await plannedChange(blueGreen);
  expect(change?.way?.order).toBe('blue-green');
  expect(change?.warnings.join()).not.toMatch(/temporary instance|requests wait/);
});

test('adding the option restarts nothing', async () => {
  await cluster.apply({ units: template('web', 2, 'v1', routed) });
  const { jobs } = cluster;
  expect((await cluster.apply({ units: template('web', 2, 'v1', blueGreen) })).state).toBe('done');
  expect(cluster.jobs).toBe(jobs);
});

test('if a surge copy does not fit, the plan says so and nothing stops', async () => {
  const large = `${blueGreen}\nMemoryReservation=60%`;
  await cluster.apply({ units: template('web', 1, 'v1', large) });
  expect((await plannedChange(large))?.warnings).toContainEqual(
    expect.stringMatching(/^no machine can take its temporary instance \(.*memory/i),
  );
  const { jobs } = cluster;
  expect(await cluster.apply({ units: template('web', 1, 'v2', large) })).toMatchObject({
    state: 'stuck',
    why: expect.stringContaining('no machine can take its temporary instance'),
  });
  await cluster.clock.advance(1_000);
  expect([cluster.jobs, await cluster.programs()]).toEqual([jobs, { 'web@1': 'v1' }]);
  expect([...(await cluster.snapshot()).units.keys()]).toEqual(['web@.service', 'web@1.service']);
  const small = template('web', 1, 'v2', `${blueGreen}\nMemoryReservation=30%`);
  expect((await cluster.apply({ units: small })).state).toBe('done');
  expect(await cluster.programs()).toEqual({ 'web@1': 'v2' });
});

test('a stop during the update also ends the surge copy', async () => {
  await cluster.apply({ units: template('web', 1, 'v1', blueGreen) });
  await cluster.begin({ units: template('web', 1, 'v2', `${blueGreen}\nCanarySec=1h`) });
  await cluster.clock.advance(5_000);
  expect(await cluster.programs()).toEqual({ 'web@1': 'v1', 'muster-surge.web@1': 'v2' });
  expect(await cluster.progress()).toMatchObject({
    state: 'rolling',
    why: expect.stringContaining('the temporary instances get the requests'),
  });
  await cluster.byHand({ name: 'web@1.service', desiredState: 'loaded' });
  await cluster.clock.advance(5_000);
  expect(await cluster.programs()).toEqual({});
});

test('a surge copy does not keep its project from adding an instance to the route', async () => {
  await cluster.apply({ units: template('web', 1, 'v1', blueGreen) });
  await cluster.begin({ units: template('web', 1, 'v2', `${blueGreen}\nCanarySec=1h`) });
  await cluster.clock.advance(5_000);
  expect((await cluster.apply({ units: template('web', 2, 'v3', blueGreen) })).state).toBe('done');
  expect(await cluster.programs()).toEqual({ 'web@1': 'v3', 'web@2': 'v3' });
});

test.each([
  ['has loaded it', { revision: 1_000_000 }],
  ['reports a problem', { problem: 'the disk is full' }],
])('a version with a new access rule gets no requests until the proxy %s', async (_, later) => {
  const { proxy } = cluster.machine(1).registry;
  const report = { hash: 'h', revision: 1, refused: [] };
  const guarded = `${blueGreen}\nRouteAllow=10.0.0.0/8`;
  await proxy.publish(report, new Map());
  await cluster.apply({ units: template('web', 1, 'v1', blueGreen) });
  await cluster.begin({ units: template('web', 1, 'v2', guarded) });
  await cluster.clock.advance(20_000);
  const surge = (await cluster.snapshot()).addresses.get('muster-surge.web@1.service');
  expect([...(surge?.values() ?? [])]).toMatchObject([{ isUp: true, isStandby: true }]);
  await proxy.publish({ ...report, ...later }, new Map());
  expect((await cluster.rollout()).state).toBe('done');
  await proxy.publish(report, new Map());
  expect((await cluster.apply({ units: template('web', 1, 'v3', guarded) })).state).toBe('done');
});
