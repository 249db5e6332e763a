// lab: 240 s
// needs: git root:trixie
// suite: nightly
// oxlint-disable jest/no-standalone-expect -- The linter does not know the `test` of sequenceIn.
import { execSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { FreshMachines } from '@muster/lab/fixtures/fresh-machines';
import { putFiles } from '@muster/lab/fixtures/podman-cluster';
import { Lab, untilText } from '@muster/lab/lab';
import { repository } from '@muster/lab/packages';
import { sequenceIn } from '@muster/lab/testing/sequence';

// Three servers follow a repository on the first. What a deployer sees of each failure is saved.

jest.setTimeout(600_000);

const lab = new Lab();
const test = sequenceIn(lab);
const results = `${repository}/test-results/failing-commits`;
const as = (login: string): string => `musterctl --cluster /root/${login}`;
const wait = () => lab.try(1, `cd /srv/shop && ${as('reader')} rollout wait --timeout 100 shop`);
const alerts = () => lab.sh(1, 'cat /srv/alerts');

const project = {
  'units/muster.yaml': 'project: shop\nbuild: sh -e build.sh\n',
  'build.sh': 'mkdir dist\ncp migrate.sh check.sh dist\n',
  'migrate.sh': 'echo migrated\n',
  'check.sh': 'true\n',
  'units/shop-migrate.service':
    '[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=/bin/sh -e /srv/app/migrate.sh\n[X-Fleet]\nFiles=../dist:/srv/app\n',
  'units/shop-web.service':
    '[Unit]\nAfter=shop-migrate.service\n[Service]\nExecStart=/bin/sleep infinity\n[X-Fleet]\nFiles=../dist:/srv/app\nMinReadySec=1\nCheck=exec /bin/sh /srv/app/check.sh\nCheckIntervalSec=1s\nCheckStartSec=8s\n',
};

/** Commits the first version with one change. */
const commit = (change: string): Promise<string> =>
  lab.sh(
    1,
    `set -e; cd /srv/shop; git checkout -q first -- .; ${change}
    git commit -qam change; git rev-parse --short=7 HEAD`,
  );

afterAll(() => lab.down());

test('three servers follow a branch with the rights of a deployer', async () => {
  const machines = await FreshMachines.up(lab, 3);
  await machines.init(1);
  for (const machine of [2, 3]) await lab.sh(machine, machines.joinCommand('server'));
  const { id, address, pid } = machines.at(1);
  // The lab's system has no git, so the machine that syncs gets that of this one.
  execSync(`for path in $(which git git-upload-pack) $(ldd $(which git) | awk '/=> \\// { print $3 }')
    do test -e /proc/${pid}/root$path || cp $path /proc/${pid}/root$path; done`);
  const onFirst = `[X-Fleet]\nMachineID=${id}\n`;
  await putFiles(lab, 1, {
    ...Object.fromEntries(
      Object.entries(project).map(([name, text]) => [`/srv/shop/${name}`, text]),
    ),
    '/root/alert.service': `[Service]\nType=oneshot\nExecStart=/bin/sh -c "cat >>/srv/alerts"\n${onFirst}`,
    '/srv/alerts': '',
  });
  const logIn = (role: string, more: string): string =>
    `musterctl token create ${role} ${role} ${more} | grep -o 'muster1_\\w*' |
      musterctl login --directory /root/${role} ${address} -`;
  await lab.sh(
    1,
    `set -e; cd /srv/shop; git init -qb main; git config user.name kim; git config user.email kim@example.org
    git add -A; git commit -qm first; git tag first; cd /root
    musterctl limits set shop --connect any --memory 4G --cpus 4 --units 10 --ports 9000-9009
    ${logIn('reader', '')}; ${logIn('deployer', '--project shop')}
    musterctl load alert.service; musterctl notify set --unit alert --format text --after 10s --deploys
    musterctl new sync https://127.0.0.1/shop.git --path units --as-deployer shop
    sed -i -e s/=30s/=3s/ -e s,https://127.0.0.1/shop.git,/srv/shop, sync/sync-*
    printf '${onFirst}' >>sync/sync-shop.service; musterctl apply --yes sync`,
  );
  await untilText(alerts, /^Deployed: shop, revision 1/m, 120_000);
  mkdirSync(results, { recursive: true });
});

for (const [cause, change, phase] of [
  ['unit-file', "echo 'Restart always' >>units/shop-web.service", 'its files'],
  ['plan', "sed -i '/^ExecStart/a MemoryMax=64G' units/shop-web.service", 'its plan'],
  ['build', "echo 'cp logo.svg dist' >>build.sh", 'building'],
  ['migration', `echo 'echo no table orders; exit 3' >>migrate.sh`, 'rolling out'],
  ['check', `echo 'echo status 500; exit 1' >check.sh`, 'rolling out'],
] as const) {
  test(`a commit with a wrong ${cause} fails the wait, and sends an alert`, async () => {
    const id = await commit(change);
    const { status, stderr } = await wait();
    expect([status, stderr]).toEqual([1, expect.stringContaining(`${id} is not deployed`)]);

    const alert = new RegExp(`^Began: Commit ${id} of shop .*${phase}.*\\n.*musterctl .*`, 'm');
    await untilText(alerts, alert, 60_000);
    const { stdout } = await lab.try(1, `${as('deployer')} status shop 2>&1`);
    writeFileSync(`${results}/${cause}.alert.txt`, `${alert.exec(await alerts())?.[0]}\n`);
    writeFileSync(`${results}/${cause}.status.txt`, stdout);
    expect(stdout).toContain(id);
  });
}

test('the correction passes the wait, and no failure has sent a second alert', async () => {
  const id = await commit('echo : >>check.sh');
  expect(await wait()).toMatchObject({ status: 0, stdout: expect.stringContaining(id) });
  await untilText(alerts, new RegExp(`^Deployed: shop, .* from ${id}`, 'm'), 60_000);
  const lines = (await alerts()).split('\n');
  expect(lines.filter((line) => /^Began.*shop/.test(line))).toHaveLength(5);
  expect(lines.filter((line) => line.startsWith('Deployed: shop,'))).toHaveLength(2);
});
