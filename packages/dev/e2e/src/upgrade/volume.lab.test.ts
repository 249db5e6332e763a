// lab: 15 s
// suite: nightly
// needs: git root:podman commit:6898ae91a
import { dirname } from 'node:path';
import { podmanCluster, putFiles, registry } from '@muster/lab/fixtures/podman-cluster';
import { UnitRepository } from '@muster/lab/fixtures/unit-repository';
import { Lab, longLease, testLabName, untilText } from '@muster/lab/lab';
import { buildOf, currentBuild, previousCommit } from '@muster/lab/releases';

jest.setTimeout(600_000);

const lab = new Lab(testLabName('upv'));
const sh = (command: string): Promise<string> => lab.sh(1, command);
const node = '/opt/node/bin/node';
const repository = new UnitRepository();
const fleet = '[X-Fleet]\nMinReadySec=0\n';
const store = (lines = ''): string =>
  `[Container]\nImage=localhost/store:1\nRunInit=true\n${lines}\n${fleet}`;
const notes = (lines = ''): string =>
  `[Service]\nExecStart=sleep infinity\nStateDirectory=notes\n${lines}\n${fleet}`;

/** Commits these lines of the two units, and runs the musterctl of a build on the commit. */
async function sync(dist: string, inNotes = '', inStore = ''): Promise<void> {
  repository.commit('change', {
    'muster.yaml': 'project: shop\n',
    'notes.service': notes(inNotes),
    'store.container': store(inStore),
  });
  const args = ['sync', '--prune', '--path', 'units', dirname(repository.directory)];
  const { status, stdout, stderr } = await lab.musterctl(args, 1, { dist });
  if (status !== 0) throw new Error(stdout + stderr);
  const isDone = async (): Promise<string> =>
    `${(await lab.musterctl(['rollout', 'show', '--exit-code', 'shop'], 1, { dist })).status}`;
  await untilText(isDone, '0');
}

afterAll(async () => {
  repository.remove();
  await lab.down();
});

test('the next sync after 0.7.0 passes, unless it would delete the data in a VOLUME', async () => {
  const previous = await buildOf(previousCommit);
  const options = { ...longLease, dist: previous, binds: [currentBuild] };
  const cluster = await podmanCluster(1, lab, options);
  await sh(`podman create -q --name base ${registry}/web:1
    podman commit -q -c VOLUME=/data base localhost/store:1`);
  await sync(previous);
  await sh("podman exec systemd-store /bin/sh -c 'echo kept >/data/a'");
  const invocations = (): Promise<string> => sh('systemctl show -P InvocationID store notes');
  const before = await invocations();

  await putFiles(lab, 1, {
    '/etc/systemd/system/musterd.service.d/zz-upgrade.conf': `[Service]\nExecStart=\nExecStart=${node} ${currentBuild}/musterd.cjs\n`,
  });
  await sh('systemctl daemon-reload && systemctl restart musterd');
  await cluster.settled();
  expect(await lab.musterctl(['cluster', 'finish-upgrade'])).toMatchObject({ status: 0 });
  await sync(currentBuild);
  expect(await invocations()).toBe(before);
  await sync(currentBuild, 'Environment=A=b');
  expect(await sh('systemctl show -P Environment notes')).toContain('A=b');

  await expect(sync(currentBuild, 'Environment=A=b', 'User=0')).rejects.toThrow('Tmpfs=/data');
  expect(await sh('podman exec systemd-store /bin/busybox cat /data/a')).toBe('kept');
});
