import { beginRebalance } from '@muster/control/cluster/write-rebalance';
import { requestDrain } from '@muster/control/machines/write-maintenance';
import { requestReboot } from '@muster/control/updates/write-reboot';
import { createExplainer } from '@muster/scheduler/explain/explainer';
import { fileOf, ProjectCluster, service, template } from '../projects/project-cluster.ts';

jest.setTimeout(120_000);

const [first, second] = ['web@1.service', 'web@2.service'];
const system = { version: '1', rebootNeed: 'no', etcdMembers: [], failedUnits: [] } as const;

let cluster: ProjectCluster;
/** The next transaction with a matching line `put KEY VALUE` or `delete KEY` is delayed. */
let late: RegExp | null;
let deliver: (() => void) | null;

beforeEach(() => {
  [late, deliver] = [null, null];
  cluster = new ProjectCluster(3);
  for (const machine of cluster.machines) machine.overrides = { facts: { system } };
  const connect = cluster.store.connect.bind(cluster.store);
  cluster.store.connect = (owner) => {
    const store = connect(owner);
    const txn: typeof store.txn = async (request) => {
      const lines = request.success.flatMap((op) =>
        op.type === 'get' ? [] : `${op.type} ${op.key} ${op.type === 'put' ? op.value : ''}`,
      );
      if (lines.some((line) => late?.test(line))) {
        late = null;
        await new Promise<void>((resolve) => (deliver = resolve));
      }
      return store.txn(request);
    };
    return { ...store, txn };
  };
});
afterEach(() => cluster.stop());

const writer = () => ({
  units: cluster.machine(1).registry.units,
  clock: cluster.clock,
  origin: { by: 'test' },
  signal: new AbortController().signal,
  explainer: createExplainer(),
});

async function machineOf(unit: string) {
  const [id = ''] = (await cluster.snapshot()).assignments.get(unit)?.keys() ?? [];
  return cluster.machine(Number(id.slice(1)));
}

async function crash(unit: string): Promise<void> {
  (await machineOf(unit)).systemd.crash(unit);
}

/** Lets `meanwhile` happen between the leader's decision and the arrival of its write in etcd. */
async function delay(
  write: RegExp,
  request: () => Promise<unknown>,
  meanwhile: () => Promise<unknown>,
): Promise<void> {
  late = write;
  await request();
  for (let ms = 0; ms < 60_000 && late !== null; ms += 100) await cluster.clock.advance(100);
  if (deliver === null) throw new Error(`the leader has not written ${write}`);
  await meanwhile();
  await cluster.clock.advance(2_000);
  deliver();
  await cluster.clock.advance(1_000);
}

async function launch(fleet = '', count = 2): Promise<void> {
  await cluster.start();
  await cluster.apply({ units: template('web', count, 'v1', fleet) });
}

const restart = (...names: string[]) =>
  cluster.byHand(...names.map((name) => ({ name, restart: true, rolling: true })));

/** Returns a function that lists the jobs which systemd has got for the unit since this call. */
async function watchJobs(unit: string) {
  const { systemd } = await machineOf(unit);
  const before = systemd.asked.length;
  return () => systemd.asked.slice(before).filter((job) => job.unit === unit);
}

test('an instance that has come back is not restarted as one that is down', async () => {
  await launch('MaxUnavailable=0', 1);
  const { systemd } = await machineOf(first);
  await crash(first);
  await cluster.clock.advance(2_000);
  let jobs = await watchJobs(first);
  await delay(
    /^put \S+assignment\S+web@1/,
    () => restart(first),
    async () => {
      await systemd.startByHost(first);
      jobs = await watchJobs(first);
    },
  );
  expect(jobs()).toEqual([]);
});

test('a rolling update waits for an instance that has gone down, and then continues', async () => {
  await launch();
  const jobs = await watchJobs(first);
  await delay(
    /^put \S+assignment\S+web@1/,
    () => restart(first),
    () => crash(second),
  );
  expect(jobs()).toEqual([]);
  await (await machineOf(second)).systemd.startByHost(second);
  await cluster.clock.advance(15_000);
  expect(jobs()).toMatchObject([{ type: 'restart' }]);
});

test('a new secret does not restart the last instance', async () => {
  await cluster.start();
  await cluster.setCredential('key', 'old');
  const file = fileOf('v1').replace('[X-Fleet]', 'LoadCredential=key\n[X-Fleet]');
  for (const name of [first, second]) await cluster.write(name, file);
  await cluster.clock.advance(15_000);
  const jobs = await watchJobs(first);
  await delay(
    /^put \S+assignment\S+web@1/,
    () => cluster.setCredential('key', 'new'),
    () => crash(second),
  );
  expect(jobs()).toEqual([]);
});

test('a drain does not stop the last instance', async () => {
  await launch('OnPartition=stop');
  const [{ id }, jobs] = [await machineOf(first), await watchJobs(first)];
  await delay(
    /^put \S+assignment\S+web@1.*eaving/,
    () => requestDrain(writer(), id, {}),
    () => crash(second),
  );
  expect(jobs()).toEqual([]);
});

test('a moved instance runs on if its successor has crashed', async () => {
  await launch('', 1);
  const [{ id }, jobs] = [await machineOf(first), await watchJobs(first)];
  await delay(
    new RegExp(`^delete \\S+assignment/${id}/web@1`),
    () => requestDrain(writer(), id, {}),
    async () => {
      for (const number of await cluster.where(first))
        if (`m${number}` !== id) cluster.machine(number).systemd.crash(first);
    },
  );
  expect(jobs()).toEqual([]);
});

test('a rebalance does not stop the last instance', async () => {
  cluster.machine(1).start();
  await cluster.clock.advance(2_000);
  await cluster.apply({ units: template('web', 2, 'v1', 'OnPartition=stop') });
  cluster.machine(2).start();
  await cluster.clock.advance(15_000);
  const jobs = await watchJobs(first);
  await delay(
    /^put \S+rebalance .*web@1/,
    () => beginRebalance(writer(), {}),
    () => crash(second),
  );
  await cluster.clock.advance(5_000);
  expect(jobs()).toEqual([]);
});

test('the machine of the last instance may not reboot', async () => {
  await launch('Sticky=yes');
  const { id } = await machineOf(first);
  const tasks = new Set<string | null>();
  cluster.onCommit = () => tasks.add(cluster.store.value(`/muster/maintenance/${id}`));
  await delay(
    /^put \S+maintenance.*"rebooting"/,
    () => requestReboot(writer(), id, {}),
    () => crash(second),
  );
  expect([...tasks].join()).not.toContain('"rebooting"');
});

test('a rollout keeps the old unit if the new one has crashed', async () => {
  await cluster.start();
  await cluster.apply({ units: [service('old')] });
  await delay(
    /^delete \S+unit\/old/,
    () => cluster.begin({ units: [service('new', 'v2')], prune: true }),
    () => crash('new.service'),
  );
  expect(await cluster.programs()).toEqual({ old: 'v1' });
});

test('a surge copy stays if its instance has crashed', async () => {
  const fleet = 'Ports=auto\nRoute=shop.test\nStrategy=blue-green';
  await launch(fleet, 1);
  await delay(
    /^delete \S+unit\/muster-surge/,
    () => cluster.begin({ units: template('web', 1, 'v2', fleet) }),
    async () => {
      // A slow start keeps the rollback from bringing the instance back at once.
      (await machineOf(first)).systemd.script(first, { startMs: 20_000 });
      await crash(first);
    },
  );
  expect(await cluster.programs()).toMatchObject({ 'muster-surge.web@1': 'v2' });
});
