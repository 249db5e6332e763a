import { Cluster, sleeper } from '@muster/lab/cluster';
import { putFiles } from '@muster/lab/fixtures/podman-cluster';
import { Lab, longLease, testLabName, untilText } from '@muster/lab/lab';
import { buildOf, currentBuild, previousCommit, runningBuild } from '@muster/lab/releases';
import {
  deployUndeclaredData,
  expectNextDeploysToPass,
  expectPinsWithoutRestart,
} from './testing/undeclared-data.ts';

const service = `[Service]
ExecStart=sleep infinity
[X-Fleet]
MinReadySec=0
`;
const files = {
  '/srv/backup.env': 'RESTIC_REPOSITORY=/mnt/shared\nRESTIC_PASSWORD=secret\n',
  '/srv/shop/muster.yaml': 'project: shop\n',
  '/srv/shop/shop-worker.service': `${service}OnPartition=stop\n`,
  '/srv/shop/shop-db.service': `${service}Sticky=yes
Backup=yearly
DiskMax=32M
[Service]
StateDirectory=db
`,
};

/** Its restores wait while /srv/hold exists. */
const wikiService = `${service}Sticky=yes
Backup=yearly
BackupCommand=cp "$STATE_DIRECTORY/note" "$STATE_DIRECTORY/dump"
RestoreCommand=while [ -e /srv/hold ]; do sleep 0.2; done
[Service]
StateDirectory=%p
`;

/** Leaves a finished restore of wiki-done, and one of wiki-slow that is under way. */
async function beginRestores(lab: Lab): Promise<void> {
  const sh = (command: string): Promise<string> => lab.sh(1, command);
  await putFiles(lab, 1, {
    '/srv/wiki/wiki-done.service': wikiService,
    '/srv/wiki/wiki-slow.service': wikiService,
  });
  await sh('musterctl credential set wiki-backup.env </srv/backup.env');
  await sh('musterctl apply --yes --project wiki /srv/wiki');
  const backUp = (unit: string): Promise<string> =>
    sh(
      `cd /var/lib/${unit} && echo saved >note && musterctl data backup ${unit} && echo newest >note`,
    );
  await Promise.all([backUp('wiki-done'), backUp('wiki-slow')]);

  await sh('musterctl data restore --yes wiki-done && touch /srv/hold');
  await sh('systemd-run musterctl data restore --yes wiki-slow');
  await untilText(() => sh('musterctl data status'), /Running RestoreCommand=/);
}

interface UpgradeOptions {
  /** Whether the release knows `data undo`, so that it also runs restores. */
  readonly hasUndo?: boolean;
  /** The commits of the releases that the machine installs on its way. */
  readonly through?: readonly string[];
}

/**
 * Declares tests in which a release runs units with data, and the machine is then upgraded.
 * @param commit - the commit of the release
 */
export function testUnitDataUpgradeFrom(
  commit: string,
  { hasUndo = false, through = [] }: UpgradeOptions,
): void {
  const lab = new Lab(testLabName(`upd${commit.slice(0, 2)}`));
  const sh = (command: string): Promise<string> => lab.sh(1, command);
  let undeclared: Awaited<ReturnType<typeof deployUndeclaredData>> | undefined;

  afterAll(() => lab.down());

  test('backups, disk images and the lease guard of the release go on with the new scripts', async () => {
    const release = await buildOf(commit, '--deb');
    await lab.package();
    const later = [
      ...(await Promise.all(through.map((each) => buildOf(each, '--deb')))),
      currentBuild,
    ];
    const options = { ...longLease, servers: 1, dist: release, binds: [release, ...later] };
    const cluster = await Cluster.up(1, { ...options, system: 'podman', storage: true }, lab);
    await putFiles(lab, 1, files);
    await sh('musterctl credential set shop-backup.env </srv/backup.env');
    await sh('musterctl apply --yes /srv/shop');
    await sh('echo before >/var/lib/db/note && musterctl data backup shop-db');
    if (commit === previousCommit) undeclared = await deployUndeclaredData(lab);
    if (hasUndo) await beginRestores(lab);
    const invocations = (): Promise<string> =>
      sh('systemctl show -P InvocationID shop-db shop-worker muster-lease');
    const before = await invocations();
    expect(before.match(/\w+/g)).toHaveLength(3);

    for (const build of later) {
      const oldBuild = await runningBuild(lab, 1);
      await sh(`dpkg --install ${build}/muster.deb && rm -f /srv/hold`);
      await cluster.settled();
      expect(await runningBuild(lab, 1)).not.toBe(oldBuild);
      // When this unit runs, the new agent has looked at all the others.
      await cluster.launch([sleeper('probe.service', 'OnPartition=stop')]);
      await cluster.destroy(['probe.service']);
    }
    for (const script of ['/run/muster-data/backup', '$(find /run/muster* -name lease-guard)'])
      await untilText(() => sh(`head -n 1 ${script} </dev/null`), /shellcheck/);

    expect(await sh('musterctl plan --exit-code /srv/shop >&2; echo $?')).toBe('0');
    await sh('mountpoint /var/lib/db && echo after >>/var/lib/db/note');
    await sh('musterctl data backup shop-db');
    const restic = 'RESTIC_PASSWORD=secret restic --no-cache -r /mnt/shared/shop-db.service';
    expect(await sh(`${restic} dump latest /var/lib/db/note`)).toBe('before\nafter');
    // In a series of their own, the snapshots of the release would never expire.
    const series = (await sh(`${restic} snapshots --json`)).match(/series=\w+/g);
    expect(series).toEqual([series?.[0], series?.[0]]);
    expect(await invocations()).toBe(before);
  });

  if (commit === previousCommit)
    test('units with data and no Sticky= are listed, pinned without a restart, and deployed again', async () => {
      expect(undeclared?.warnings).toEqual([
        expect.stringContaining(': notes-db.service, notes-files.service, notes-index.service. '),
      ]);
      await expectPinsWithoutRestart(lab, undeclared?.invocations);
      await expectNextDeploysToPass(lab);
    });

  if (hasUndo)
    test('a restore that the release has begun ends, and one that it has finished is undone', async () => {
      await untilText(() => sh('musterctl data status'), /wiki-slow.service +restore .* done/);
      expect(await sh('systemctl is-active wiki-slow && cat /var/lib/wiki-slow/note')).toBe(
        'active\nsaved',
      );

      await untilText(
        () => sh('musterctl data status --copies'),
        /wiki-done.service +\S+:replaced-/,
      );
      await sh('musterctl data undo --yes wiki-done');
      expect(await sh('cat /var/lib/wiki-done/note')).toBe('newest');
    });

  test('a snapshot of the release is listed and restored [nightly]', async () => {
    const [{ id }] = JSON.parse(await sh('musterctl data list shop-db -o json'));
    await sh(`musterctl data restore --yes --snapshot ${id} shop-db`);
    expect(await sh('cat /var/lib/db/note')).toBe('before');
  });
}
