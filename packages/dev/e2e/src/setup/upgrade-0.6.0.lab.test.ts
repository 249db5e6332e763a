// lab: 420 s
// needs: root:bare-trixie sshd etcdctl deb release:8d2aef9dd release:6898ae91a
// suite: nightly
// oxlint-disable jest/no-standalone-expect -- The linter does not know the `test` of sequenceIn.
import { Lab, untilText } from '@muster/lab/lab';
import { nextVersion, sh } from '@muster/lab/packages';
import { previousCommit } from '@muster/lab/releases';
import { sequenceIn } from '@muster/lab/testing/sequence';
import {
  etcdOn,
  storedFormat,
  untilPresent,
  untilUpgradeIsFinished,
  upgradeWaitsFor,
} from '../upgrade/stored-format.ts';
import { writeOnLaptop } from './backed-up-applications.ts';
import { configureLongLease, Laptop } from './laptop.ts';

// A cluster of 0.6.0 reaches this release only through 0.7.0. On the way, m3 loses its agent.

jest.setTimeout(1_200_000);

const lab = new Lab();
const test = sequenceIn(lab);
// setup installs only a higher version than a host has.
const laptop = new Laptop(lab, nextVersion);
const etcd = etcdOn(lab, 1);
const newPackage = `${laptop.directory}/new.deb`;
const directoryOf = (version: string): string => `${laptop.directory}/${version}`;
const musterctlOf = (version: string): string => `node ${directoryOf(version)}/musterctl.cjs`;
const setUpWith = (version: string, hosts: string): Promise<string> =>
  laptop.sh(
    `${musterctlOf(version)} setup --yes --package ${directoryOf(version)}/muster.deb ${hosts}`,
  );

const onAll = (command: string) => Promise.all([1, 2, 3].map((each) => lab.sh(each, command)));
const versions = () => onAll(`musterd --version | cut -d ' ' -f 2`);
const installations = () =>
  onAll(`dpkg-query -Wf '\${Status} \${Version}\\n' muster; cksum /usr/bin/musterd
    systemctl show -P InvocationID musterd muster-etcd`);
const invocations = () =>
  Promise.all(
    [1, 2].map((each) => lab.sh(each, 'systemctl show -P InvocationID proxy web guarded')),
  );
let firstInvocations: readonly string[];

async function expectUndisturbedUnits(musterctl: string): Promise<void> {
  // When this unit runs, each agent has looked at all the others.
  await laptop.sh(`${musterctl} start probe.service; ${musterctl} destroy --yes probe.service`);
  expect(await invocations()).toEqual(firstInvocations);
  expect(await lab.sh(2, 'cat /var/lib/job-runs')).toBe('ran');
  await laptop.sh(`${musterctl} plan --exit-code shop`);
}

async function expectRefusedPackage(reason: string): Promise<void> {
  expect(await lab.try(1, `dpkg --install ${newPackage}`)).toMatchObject({
    status: 1,
    stderr: expect.stringContaining(`${reason}, and this release can only follow 0.7.0`),
  });
}

afterAll(() => lab.down());
afterAll(() => laptop.remove());

test('0.6.0 runs services and a job', async () => {
  await laptop.boot(3, 'bare-trixie', '');
  await onAll(configureLongLease);
  await sh(`scripts/build-release --deb 8d2aef9dd ${directoryOf('0.6.0')}
    scripts/build-release --deb ${previousCommit} ${directoryOf('0.7.0')}
    cp ${await lab.package()} ${newPackage}; chmod -R a+rX ${laptop.directory}/0.*`);
  await setUpWith('0.6.0', 'm1 m2 m3');

  const on = async (machine: number) => `[X-Fleet]\nMachineID=${(await lab.machine(machine)).id}`;
  const service = '[Service]\nExecStart=sleep infinity';
  const files = {
    'probe.service': `${service}\n[X-Fleet]\nGlobal=true`,
    'shop/muster.yaml': 'project: shop',
    'shop/site/page': 'hello',
    'shop/web.service': `${service}\n${await on(1)}\nFiles=site:/srv/site\nMinReadySec=0`,
    'shop/guarded.service': `${service}\n${await on(2)}\nOnPartition=stop\nMinReadySec=0`,
    'shop/migrate.service': `[Service]
Type=oneshot
ExecStart=sh -c 'echo ran >>/var/lib/job-runs'
${await on(2)}
Once=yes`,
  };
  for (const [path, text] of Object.entries(files)) await writeOnLaptop(laptop, path, text);
  await laptop.sh(`${musterctlOf('0.6.0')} apply --yes shop`);
  firstInvocations = await invocations();
  expect(firstInvocations.join().match(/\w+/g)).toHaveLength(4);
  expect(await versions()).toEqual(['0.6.0', '0.6.0', '0.6.0']);
});

test('setup, the package and a write of musterctl refuse it, and change nothing', async () => {
  // dpkg asks for this library before it runs a script of the package.
  await lab.sh(1, 'apt-get -qy install libatomic1');
  const before = await installations();
  expect(await laptop.try('musterctl setup --yes m1 m2 m3')).toMatchObject({
    status: 1,
    stderr: expect.stringContaining('m1 has muster 0.6.0, and this release can only follow 0.7.0'),
  });
  await expectRefusedPackage('this machine belongs to a cluster and has musterd 0.6.0');
  for (const write of ['start probe.service', 'destroy --yes --project shop'])
    expect(await laptop.try(`musterctl ${write}`)).toMatchObject({
      status: 1,
      stderr: expect.stringContaining('runs musterd/0.6.0, which is too old for this musterctl'),
    });

  expect(await laptop.sh('musterctl list-unit-files')).not.toContain('probe');
  expect(await installations()).toEqual(before);
  await expectUndisturbedUnits(musterctlOf('0.6.0'));
});

test('a host with 0.7.0 is refused too, while another one has 0.6.0', async () => {
  await setUpWith('0.7.0', 'm1');
  const before = await installations();
  expect(await laptop.try('musterctl setup --yes m1')).toMatchObject({
    status: 1,
    stderr: expect.stringContaining(`${(await lab.machine(2)).name} has muster 0.6.0`),
  });
  await expectRefusedPackage(' has muster 0.6.0');
  expect(await installations()).toEqual(before);
});

test('the setup of 0.7.0 upgrades it without a restarted unit or a repeated job', async () => {
  await setUpWith('0.7.0', 'm1 m2 m3');
  expect(await versions()).toEqual(['0.7.0', '0.7.0', '0.7.0']);
  await expectUndisturbedUnits(musterctlOf('0.7.0'));
});

test('the upgrade waits for a server without an agent', async () => {
  const { machines } = await lab.status();
  await lab.sh(
    3,
    `echo 'agent: { enabled: false }' >>/etc/muster/musterd.yaml
    systemctl restart musterd`,
  );
  await untilPresent(etcd, machines.slice(0, 2));

  await laptop.sh('musterctl setup --yes m1 m2');
  expect(await versions()).toEqual([nextVersion, nextVersion, '0.7.0']);
  const obstacle = `machines: the new musterd on ${(await lab.machine(3)).name}`;
  await untilText(() => upgradeWaitsFor(lab, 1), obstacle);
  await expectUndisturbedUnits('musterctl');
  expect(await storedFormat(etcd)).toBe(1);
});

test('setup upgrades that server, which finishes the upgrade', async () => {
  await laptop.sh('musterctl setup --yes m1 m2 m3');
  expect(await versions()).toEqual([nextVersion, nextVersion, nextVersion]);
  await untilUpgradeIsFinished(etcd);
  await untilText(() => upgradeWaitsFor(lab, 3), '');
  await expectUndisturbedUnits('musterctl');
});
