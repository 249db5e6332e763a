// lab: 60 s
// needs: etcdctl root:trixie commit:6898ae91a
// suite: nightly
import { Cluster, sleeper } from '@muster/lab/cluster';
import { FreshMachines } from '@muster/lab/fixtures/fresh-machines';
import { Lab, longLease, untilText } from '@muster/lab/lab';
import { buildOf, currentBuild, previousCommit } from '@muster/lab/releases';
import { storedFormat, untilUpgradeIsFinished, upgradeWaitsFor } from './stored-format.ts';
import type { Etcdctl } from './stored-format.ts';

jest.setTimeout(600_000);

const lab = new Lab();
const etcd: Etcdctl = (...args) => lab.etcdctl(1, ...args);
const oldBuild = async () => ({ dist: await buildOf(previousCommit), binds: [currentBuild] });
const upgrade = (machine: number): Promise<string> =>
  lab.sh(machine, `mount --bind ${currentBuild} /opt/muster && systemctl restart musterd`);
const invocations = (): Promise<string[]> =>
  Promise.all([1, 2].map((each) => lab.sh(each, 'systemctl show -P InvocationID all')));

afterEach(() => lab.down());

test('a cluster of `init --etcd` finishes its upgrade by itself', async () => {
  const machines = await FreshMachines.up(lab, 2, 1, await oldBuild());
  await machines.init(1, `--etcd ${(await lab.status()).endpoints.join()}`);
  await lab.sh(2, machines.joinCommand('server'));
  await lab.sh(
    1,
    `cd /root; printf '[X-Fleet]\\nGlobal=true\\n' | cat idle.service - >all.service
    musterctl start all.service`,
  );
  const before = await invocations();
  expect(before).not.toContain('');

  await upgrade(1);
  const obstacle = `machines: the new musterd on ${machines.at(2).name}`;
  await untilText(() => upgradeWaitsFor(lab, 1), obstacle);
  expect(await storedFormat(etcd)).toBe(1);

  await upgrade(2);
  await untilUpgradeIsFinished(etcd);
  await untilText(() => upgradeWaitsFor(lab, 2), '');
  expect(await invocations()).toEqual(before);
});

test("a cluster that was made by hand finishes its upgrade on the operator's word", async () => {
  const cluster = await Cluster.up(2, { ...longLease, ...(await oldBuild()) }, lab);
  await cluster.launch([
    sleeper('all.service', 'Global=true'),
    sleeper('db.service', '[Service]\nStateDirectory=db'),
  ]);
  const before = await invocations();
  expect(before).not.toContain('');

  await upgrade(1);
  await cluster.settled();
  expect((await lab.try(1, 'musterctl cluster finish-upgrade')).stderr).toContain(
    `waits for the new musterd on ${cluster.at(2).name}`,
  );

  await upgrade(2);
  await cluster.settled();
  await untilText(() => upgradeWaitsFor(lab, 1), /^confirmation: .*$/);
  // A leader begins its term with a look at the upgrade.
  await lab.sh(await cluster.settled(), 'systemctl restart musterd');
  await cluster.settled();
  expect(await lab.sh(1, 'musterctl status --exit-code')).toContain('cluster finish-upgrade');
  expect(await storedFormat(etcd)).toBe(1);

  expect(await lab.try(2, 'musterctl cluster finish-upgrade')).toMatchObject({
    stdout: expect.stringContaining('The upgrade is finished'),
    stderr: expect.stringContaining('with their data: db.service. '),
  });
  expect(await storedFormat(etcd)).toBe(2);
  expect(await upgradeWaitsFor(lab, 2)).toBe('');
  expect(await invocations()).toEqual(before);
});
