// lab: 110 s
// needs: age git sshd
import { putFiles, untilPrinted } from '@muster/lab/fixtures/podman-cluster';
import { SyncedCluster } from '@muster/lab/fixtures/synced-cluster';
import { untilText, waitFor } from '@muster/lab/lab';
import { ageExampleBlock as block, ageExampleFile } from '../projects/age-example.ts';

jest.setTimeout(300_000);

let synced: SyncedCluster;
beforeAll(async () => {
  synced = await SyncedCluster.up(3);
});
afterAll(() => synced?.cluster.lab.down());

const edit = (version: string): string =>
  `sed -i 's/VERSION=.*/VERSION=${version}/' units/app.service`;

test('a push is all it takes, and a run without news writes only the state of its own unit', async () => {
  await synced.untilAt(await synced.push(edit('pushed')));
  expect(await synced.version()).toBe('pushed');
  await synced.run();
  const before = await synced.cluster.keys();
  await synced.run();
  const written = [...(await synced.cluster.keys())].filter(
    ([key, revision]) => before.get(key) !== revision,
  );
  expect(written.filter(([key]) => !/^\/muster\/(?:state\/.*\/sync\.|told\/)/.test(key))).toEqual(
    [],
  );
});

test('status names a refused commit, and one that an undo holds until a retry', async () => {
  const { lab } = synced.cluster;
  const untilStatus = (text: string) =>
    untilText(() => lab.sh(1, 'musterctl status shop || true'), new RegExp(text));
  const wrong = await synced.push('echo wrong >>units/app.service');
  await untilStatus(`Commit: ${wrong} "change" by test is refused[^]*"wrong" is not an option`);

  expect(await lab.sh(1, 'musterctl rollout undo shop 2>&1')).toContain(`will hold ${wrong}`);
  const backdate = 'export GIT_COMMITTER_DATE=2020-01-01T00:00:00Z';
  const old = await synced.push(
    `sed -i /^wrong/d units/app.service && ${edit('old')} && ${backdate}`,
  );
  await untilStatus(`Commit: ${old} .* is held`);
  expect(await synced.version()).toBe('first');
  await lab.sh(1, 'musterctl rollout retry shop');
  await synced.untilAt(old);
});

test('status names the commit after a force-push, and reports a stopped timer until unfollow', async () => {
  const { lab } = synced.cluster;
  const amend = 'git commit -q --amend -m reworded && git push -qf ../shop.git main';
  const commit = await lab.sh(1, `cd /srv/work && ${amend} && git rev-parse --short=7 HEAD`);
  await synced.untilAt(commit);
  const status = () => lab.sh(1, 'musterctl status');
  expect(await status()).toMatch(new RegExp(`shop follows branch main of .*, deployed ${commit}`));
  expect(await lab.sh(1, '! musterctl unfollow shop 2>&1')).toContain('stop sync.timer');

  await lab.sh(1, 'musterctl stop sync.timer');
  expect(await status()).toContain('The project shop no longer follows branch main');
  await lab.sh(1, 'musterctl unfollow shop && musterctl sync --path units /srv/shop.git');
  expect(await status()).not.toContain('follows');
  await lab.sh(1, 'musterctl start sync.timer');
});

test('new sync follows another directory, with a key that the cluster generates', async () => {
  const { lab } = synced.cluster;
  await putFiles(lab, 1, {
    '/srv/work/wiki/muster.yaml': 'project: wiki\n',
    '/srv/work/wiki/pages.service': '[Service]\nExecStart=/bin/sleep infinity\n',
  });
  await synced.push('true');
  const url = `root@${(await lab.machine(1)).address}:/srv/shop.git`;
  await lab.sh(
    1,
    `cd /root && musterctl new sync --yes --path wiki ${url} && musterctl apply --yes sync >said &&
    grep ^ssh-ed25519 said >>/srv/deploy.pub`,
  );
  await untilText(() => lab.sh(1, 'musterctl status wiki 2>&1 || true'), /Follows: branch main/);
  await synced.cluster.running(['pages.service']);
  await lab.sh(1, 'musterctl destroy --yes --project sync-shop && musterctl unfollow wiki');
});

test.each([
  ['echo wrong >>units/app.service', /units\/app\.service:\d+: "wrong" is not an option/],
  ['git rm -rq units', /units: .*no such directory/],
  ['git rm -rq units/*.*[!l]', /there is no unit file/],
])(
  'after `%s` the unit fails and nothing changes, until the next commit [nightly]',
  async (command, message) => {
    const [before, running] = [
      await synced.rollout(),
      await synced.cluster.running(['app.service']),
    ];
    await synced.push(command);
    await waitFor(
      'sync.service to fail',
      async () => {
        const { stdout } = await synced.cluster.lab.musterctl(['status', 'sync']);
        return message.test(stdout) && stdout.includes('Active: failed')
          ? { done: true, value: undefined }
          : { done: false, saw: stdout };
      },
      30_000,
    );
    expect((await synced.rollout()).number).toBe(before.number);
    expect(await synced.cluster.running(['app.service'])).toEqual(running);
    await synced.untilAt(
      await synced.push(`git checkout HEAD~ -- units && ${edit(`after-${before.number}`)}`),
    );
  },
);

test('a unit that was destroyed by hand is named, and --reset brings it back [nightly]', async () => {
  const { lab } = synced.cluster;
  const sync = 'musterctl sync --branch main --path units /srv/shop.git';
  await lab.sh(1, 'musterctl destroy app.service');
  expect(await lab.sh(1, sync)).toContain('app.service: destroyed by hand');
  expect(await lab.sh(1, `${sync} --reset`)).toContain('is being rolled out');
  await synced.cluster.running(['app.service']);
});

test('an undone commit does not come back in 10 runs [nightly]', async () => {
  const before = await synced.version();
  await synced.untilAt(await synced.push(edit('undone')));
  expect(await synced.cluster.lab.musterctl(['rollout', 'undo', 'shop'])).toMatchObject({
    status: 0,
  });
  for (let run = 1; run <= 10; run += 1) await synced.run();
  expect(await synced.version()).toBe(before);
});

test('a migration that fails keeps what comes after it untouched [nightly]', async () => {
  const running = await synced.cluster.running(['app.service']);
  const migration = String.raw`printf '[Service]\nType=oneshot\nExecStart=/bin/false\n[X-Fleet]\nOnce=yes\n' >units/migrate.service`;
  await synced.untilAt(await synced.push(`${migration} && ${edit('migrated')}`), 'stuck');
  await synced.run();
  expect(await synced.cluster.running(['app.service'])).toEqual(running);
  await synced.untilAt(await synced.push('sed -i s/false/true/ units/migrate.service'));
  expect(await synced.version()).toBe('migrated');
});

test('a push changes a program and a config file on all machines [nightly]', async () => {
  const { lab } = synced.cluster;
  await putFiles(lab, 1, {
    '/srv/work/units/everywhere.service': `[Service]\nExecStart=/opt/tool/run\n[X-Fleet]\nGlobal=yes\nMinReadySec=0\nFiles=../tool:/opt/tool\nFiles=tool.conf:/etc/tool.conf\n`,
    '/srv/work/units/tool.conf': 'old config\n',
    '/srv/work/tool/run': `#!/bin/sh\necho "old program, $(cat /etc/tool.conf)" >/run/seen\nexec sleep infinity\n`,
  });
  const untilSeen = (text: string): Promise<unknown> =>
    Promise.all([1, 2, 3].map((machine) => untilPrinted(lab, machine, 'cat /run/seen', text)));
  await synced.untilAt(await synced.push('chmod +x tool/run'));
  await untilSeen('old program, old config');
  await synced.untilAt(await synced.push('sed -i s/old/new/ tool/run units/tool.conf'));
  await untilSeen('new program, new config');
  await synced.untilAt(await synced.push('git rm -q units/everywhere.service'));
});

describe('the example for secrets with age', () => {
  const encrypt = (value: string): string => `PASSWORD=${value} && ${block('printf %s "$PASS')}`;
  const untilSeen = (value: string) => untilPrinted(synced.cluster.lab, 1, 'cat /run/value', value);
  const running = () => synced.cluster.running(['reader.service']);
  const revert = 'git revert -n HEAD';

  beforeAll(async () => {
    const { lab } = synced.cluster;
    // systemd orders the two units only if they are on one machine.
    const onFirst = '[X-Fleet]\nMachineMetadata=git=server\nMinReadySec=0\n';
    await lab.sh(1, `set -e; export HOME=/root; cd /srv/work\n${block('age-keygen')}`);
    await putFiles(lab, 1, {
      '/srv/work/units/shop-secrets.service': ageExampleFile('shop-secrets.service'),
      '/srv/work/units/shop-secrets.service.d/test.conf': onFirst,
      '/srv/work/units/secrets/set.sh': ageExampleFile('secrets/set.sh'),
      '/srv/work/units/reader.service': `[Unit]\nAfter=shop-secrets.service\n[Service]\nLoadCredential=shop-password\nExecStart=/bin/sh -c "cat %d/shop-password >/run/value; exec sleep infinity"\n${onFirst}`,
    });
    await synced.untilAt(await synced.push(encrypt('first')));
    await untilSeen('first');
  });

  test('a pushed value reaches a unit that is ordered after the job, and so does a revert', async () => {
    await synced.untilAt(await synced.push(encrypt('second')));
    await untilSeen('second');
    await synced.untilAt(await synced.push(revert));
    await untilSeen('first');
  });

  test('a damaged file, an empty value and an unchanged one change nothing [nightly]', async () => {
    const api = await synced.cluster.api();
    const state = async () => [await running(), (await api.credentials()).credentials];
    const before = await state();
    // age prints the first 64 KiB of this file before it notices the damage.
    const damage = `${encrypt('$(seq 30000)')} && truncate -s -500 units/secrets/shop-password.age`;
    await synced.untilAt(await synced.push(damage), 'stuck');
    await synced.untilAt(await synced.push(revert));
    await synced.untilAt(await synced.push(encrypt('')), 'stuck');
    await synced.untilAt(await synced.push(encrypt('first')));
    expect(await state()).toEqual(before);
  });
});

test('the machine loses power while it fetches, and another one applies the commit [nightly]', async () => {
  const { lab } = synced.cluster;
  const machine = await synced.machine();
  // The server holds back its answer to the next fetch.
  const hook = 'if mkdir /srv/fetching; then sleep 600; fi; exec';
  await lab.sh(1, `git config --system uploadpack.packObjectsHook '${hook}'`);
  const commit = await synced.push(edit('elsewhere'));
  await lab.sh(1, "timeout 30 sh -c 'until [ -e /srv/fetching ]; do sleep 0.1; done'");
  const attempt = async () => (await synced.rollout()).attempt;
  expect(await attempt()).toMatchObject({ phase: 'fetching' });
  await lab.kill(machine);
  await synced.untilAt(commit);
  expect(await synced.version()).toBe('elsewhere');
  expect(await attempt()).toMatchObject({ phase: 'deployed' });
});
