// lab: 650 s, busy
// needs: root:podman sshd curl etcdctl pebble rclone git release:6898ae91a
// oxlint-disable jest/no-standalone-expect -- The linter does not know the `test` of sequenceIn.
import { Outside } from '@muster/lab/fixtures/outside';
import { serveImages } from '@muster/lab/fixtures/podman-cluster';
import { Lab, untilText } from '@muster/lab/lab';
import { nextVersion, sh } from '@muster/lab/packages';
import { buildOf, previousCommit, runningBuild } from '@muster/lab/releases';
import { sequenceIn } from '@muster/lab/testing/sequence';
import { etcdOn, storedFormat, untilUpgradeIsFinished } from '../upgrade/stored-format.ts';
import {
  composeProject,
  insertRow,
  sqliteService,
  untilRows,
  writeOnLaptop,
} from './backed-up-applications.ts';
import type { Application } from './backed-up-applications.ts';
import { configureLongLease, Laptop } from './laptop.ts';
import { Production } from './production.ts';

jest.setTimeout(1_200_000);

const lab = new Lab();
const test = sequenceIn(lab);
// setup installs only a higher version than a host has.
const laptop = new Laptop(lab, nextVersion);
const production = new Production(lab, laptop);
const outside = new Outside(lab);
const release = `${laptop.directory}/old`;
const originOf = (project: string): string => `${laptop.directory}/home/${project}.git`;
const etcd = etcdOn(lab, 1);
const order = '[{"item":"book"}]';

// The nightly tier adds to these lists before the upgrade.
const applications: Application[] = [];
const syncs = ['sync.service', 'sync-cart.service'];

/** Only its build makes the page. */
const cartFiles = {
  'package.json': '{ "scripts": { "build": "echo built >page", "start": "node web.js" } }',
  'web.js': `require('http').createServer((_, res) => res.end(require('fs').readFileSync('page')))
  .listen(process.env.PORT);`,
};

const onAll = (command: string) => Promise.all([1, 2, 3].map((each) => lab.sh(each, command)));
const builds = () => Promise.all([1, 2, 3].map((each) => runningBuild(lab, each)));
const addresses = async () => (await lab.status()).machines.map(({ address }) => address);
const withRelease = (command: string) => laptop.sh(`PATH=${release}:$PATH; ${command}`);
const versions = () => laptop.sh('musterctl list-machines --no-legend --fields=version | uniq');
const applicationNames = () => applications.map(({ name }) => name).join(' ');
const revisions = () =>
  laptop.sh(`for project in shop cart pr7-cart ${applicationNames()}
    do musterctl status $project | grep -o "^Project $project, revision [0-9]*"; done`);
const invocations = () =>
  onAll(
    "systemctl show -P InvocationID proxy shop-db 'shop-web@*' shop-migrate notes wiki-web '*cart-web@*' | sort",
  );
const buildsOfSyncs = async () =>
  (await onAll('journalctl -qo cat -u sync-cart.service')).join('\n').match(/Building cart/g);

/** Requests all applications at the address in its argument, and prints each response or error. */
const visitor = () => `while sleep 0.2; do
  curl -qsS --noproxy '*' -m 30 -w '\\n' --cacert ${laptop.directory}/home/ca.pem \
    --connect-to "::$0:" https://shop.example.org/orders 2>&1
  for name in cart pr7.cart; do
    curl -qsSk --noproxy '*' -m 30 --connect-to "::$0:" "https://$name.example.org/" 2>&1
  done
  for name in ${applicationNames()}; do curl -qsS --noproxy '*' -m 30 -H "Host: $name.test" "http://$0/rows" 2>&1; done
done`;

/** The older way to follow a branch: the example's units become part of the project. */
const addSyncTimer = `cp -r ${release}/units/sync/. units
  printf '[Service]\\nEnvironment=SYNC_URL=file://${originOf('shop')}\\n' >units/sync.service.d/repository.conf
  echo 'Environment="SYNC_OPTIONS=--branch main --path units"' >>units/sync.service.d/repository.conf`;

const push = (
  project: string,
): string => `git add -A --force; git -c user.name=test -c user.email=test@example.org commit -qm change
  git push -q ${originOf(project)} main`;

/** Waits until a run of the unit that begins after this call has succeeded. */
async function untilSynced(unit: string): Promise<void> {
  const now = Date.now() / 1000;
  // The unit of `new sync` keeps systemd's lines about its runs out of the journal.
  const show = `systemctl show --timestamp=unix -p ExecMainStartTimestamp,ActiveState,Result ${unit}`;
  const isNewSuccess = (shown: string): boolean =>
    Number(/^ExecMainStartTimestamp=@(\d+)/m.exec(shown)?.[1]) > now &&
    shown.includes('ActiveState=inactive') &&
    shown.includes('Result=success');
  const hasRun = async () => (await onAll(show)).some(isNewSuccess);
  await untilText(async () => `${unit} has run: ${await hasRun()}`, /true$/, 300_000);
}

/** Starts a unit on all machines that take part. */
function startProbe(name: string, options = ''): Promise<string> {
  return lab.sh(
    1,
    `cd /root; printf '[Service]\\nExecStart=sleep infinity\\n[X-Fleet]\\nGlobal=true\\n' >${name}.service
    musterctl start ${options} ${name}.service`,
  );
}

async function deployShop(): Promise<void> {
  await withRelease(`git init -q --bare -b main ${originOf('shop')}; cd shop; git init -qb main
    musterctl new node --no-build --host shop.example.org --with postgres --migrate 'node migrate.js'
    musterctl env import shop .env; rm .env
    ${addSyncTimer}
    ${push('shop')}
    musterctl apply --yes units`);
  await untilText(() => production.request('shop.example.org/orders'), '[]');
  await production.request('shop.example.org/orders/book', { method: 'POST' });
  await Promise.all([production.firstBackup('shop'), untilSynced('sync.service')]);
}

async function deployCartAndPreview(): Promise<void> {
  for (const [file, text] of Object.entries(cartFiles))
    await writeOnLaptop(laptop, `cart/${file}`, text);
  await withRelease(`git init -q --bare -b main ${originOf('cart')}; cd cart; git init -qb main
    musterctl new node --project cart --host cart.example.org
    ${push('cart')}
    musterctl new sync --yes file://${originOf('cart')} --path units; musterctl apply --yes sync`);
  await untilText(() => withRelease('musterctl status'), /cart follows branch main/, 900_000);
  await untilText(() => withRelease('musterctl status cart'), /State: done/, 900_000);
  await withRelease(`cd cart
    musterctl preview enable cart --memory 16G --cpus 8 --units 40 --ports 9100-9199
    musterctl --as-deployer previews-cart apply --yes --timeout 10m --env pr7 units`);
  for (const name of ['cart', 'pr7.cart'])
    await untilText(() => production.request(`${name}.example.org/`), 'built');
}

async function untilAllHaveOneRow(): Promise<void> {
  for (const app of applications)
    for (const address of await addresses()) await untilRows(laptop, address, app, 'one');
}

afterAll(() => outside.close());
afterAll(() => production.close());

test('0.7.0 sets up three hosts with the firewall, encryption and backups', async () => {
  await production.boot(3, 'git wireguard-tools wireguard-go', { system: 'podman', storage: true });
  await onAll(configureLongLease);
  await production.openRegistry();
  const build = await buildOf(previousCommit, '--deb');
  await sh(`install -D ${build}/musterctl.cjs ${release}/musterctl; cp ${build}/muster.deb ${release}
    git archive ${previousCommit} units/sync | tar -xC ${release}; chmod -R a+rX ${release}`);
  await withRelease(
    `${production.setupCommand('m1 m2 m3')} --install git --encryption --package ${release}/muster.deb`,
  );
  for (const project of ['shop', 'notes', 'cart'])
    await onAll(`git config --system --add safe.directory ${originOf(project)}`);
  expect(await versions()).toBe('0.7.0');
  expect(await withRelease('musterctl cluster')).toMatch(/^(?=[^]*firewall=on)[^]*encryption=on/);
});

test('0.7.0 follows git for a project with a database, and for one with a build and a preview', async () => {
  await Promise.all([deployShop(), deployCartAndPreview()]);
  expect(await buildsOfSyncs()).toHaveLength(1);
  expect(await storedFormat(etcd)).toBe(1);
});

test('0.7.0 also runs a Compose project, and a project with a disk image that follows git [nightly]', async () => {
  applications.push(sqliteService, composeProject);
  syncs.push('sync-notes.service');
  await serveImages(lab);
  await writeOnLaptop(laptop, 'notes/notes.service.d/disk.conf', '[X-Fleet]\nDiskMax=32M');
  for (const { name, unit, files, insert } of applications) {
    for (const [file, text] of Object.entries(files))
      await writeOnLaptop(laptop, `${name}/${file}`, text);
    await withRelease(`musterctl apply --yes --timeout 10m ${name}
      musterctl run ${unit} -- ${insert('one')}; musterctl data backup ${unit}`);
  }
  await withRelease(`git init -q --bare -b main ${originOf('notes')}
    (cd notes; git init -qb main; ${push('notes')})
    musterctl new sync --yes file://${originOf('notes')}; musterctl apply --yes sync`);
  await untilText(() => withRelease('musterctl status'), /notes follows branch main/, 300_000);
  await untilAllHaveOneRow();
  expect((await onAll('findmnt /var/lib/notes || true')).join()).toContain('/dev/loop');
});

test('setup upgrades it without a failed request or a restarted unit, and the syncs change nothing', async () => {
  const before = await invocations();
  expect(before.join().match(/\w+/g)?.length).toBeGreaterThanOrEqual(10 + applications.length);
  const revisionsBefore = await revisions();
  const [oldBuild] = await builds();
  const visitors = (await addresses()).map((address) =>
    outside.start(['sh', '-c', visitor(), address]),
  );

  await laptop.sh('musterctl setup --yes m1 m2 m3');
  expect(await versions()).toBe(nextVersion);
  expect(await builds()).not.toContain(oldBuild);
  await untilUpgradeIsFinished(etcd);
  // When this unit runs, each new agent has looked at all the others.
  await Promise.all([startProbe('first-probe'), ...syncs.map(untilSynced)]);
  expect(await revisions()).toBe(revisionsBefore);
  expect(await buildsOfSyncs()).toHaveLength(1);
  for (const name of ['shop', 'cart'])
    await laptop.sh(`cd ${name}; musterctl plan --exit-code units`);
  for (const { name } of applications) await laptop.sh(`musterctl plan --exit-code ${name}`);
  const status = () => laptop.sh('musterctl status --exit-code; echo well').catch(String);
  const well = await untilText(status, /\nwell$/, 300_000);
  expect(well).toContain('Data of');
  expect(well).toContain('cart follows branch main');
  expect(well).not.toContain('The upgrade of muster waits');

  expect(await invocations()).toEqual(before);
  for (const { child } of visitors) child.kill();
  const responses = visitors.flatMap(({ lines }) => lines);
  const failed = responses.filter((response) => ![order, 'one', 'built'].includes(response));
  process.stderr.write(`upgrade of 0.7.0: ${responses.length} requests, ${failed.length} failed\n`);
  expect(failed).toEqual([]);
  for (const { lines } of visitors) expect(lines.length).toBeGreaterThan(10);
  for (const tables of await onAll('nft list tables')) expect(tables).toContain('muster-firewall');
  const settings = await laptop.sh('musterctl cluster');
  expect(settings).toContain('encryption=on');
  expect(settings).toContain('firewall-etcd=closed');
  expect((await onAll('ls /var/lib/muster/backups')).join()).toContain('-before-upgrade.backup');
});

test('the old timer deploys the next push, and the snapshots of 0.7.0 are listed [nightly]', async () => {
  await laptop.sh(`cd shop; sed -i "s/process.env.NODE_ENV/'pushed'/" app.js; ${push('shop')}`);
  await untilText(() => production.request('shop.example.org/'), /pushed/, 300_000);
  expect(await laptop.sh('musterctl data list shop-db --no-legend')).toMatch(/^\w{8} .* this/);
});

test('the next push of the project with a build is built and deployed [nightly]', async () => {
  await laptop.sh(`cd cart; sed -i s/built/rebuilt/ package.json; ${push('cart')}`);
  await untilText(() => production.request('cart.example.org/'), 'rebuilt', 300_000);
  expect(await buildsOfSyncs()).toHaveLength(2);
  expect(await production.request('pr7.cart.example.org/')).toBe('built');
});

test('the new version restores the snapshots of 0.7.0 [nightly]', async () => {
  for (const app of applications) {
    await insertRow(laptop, app, 'two');
    expect(await laptop.sh(`musterctl data restore --yes ${app.unit}`)).toContain('is restored');
  }
  await untilAllHaveOneRow();
});

const probesOn = (machine: number) =>
  lab.sh(machine, 'systemctl is-active first-probe second-probe | xargs');

test('a musterd of 0.7.0 that returns does not lead, and starts and stops nothing', async () => {
  const log = () =>
    lab.sh(
      3,
      'journalctl -qo cat _SYSTEMD_INVOCATION_ID=$(systemctl show -P InvocationID musterd)',
    );
  const before = await invocations();
  await Promise.all([1, 2].map((each) => lab.sh(each, 'systemctl stop musterd')));
  await lab.sh(3, `dpkg --install ${release}/muster.deb`);
  // It is the only candidate. With this error, one of its loops has tried to work.
  await untilText(log, /"code":"store-untrusted".*has format 2, this version reads 1/);
  expect(await etcd('get', '/muster/leader')).toBe('');
  expect(await invocations()).toEqual(before);

  await Promise.all([1, 2].map((each) => lab.sh(each, 'systemctl start musterd')));
  await untilText(() => etcd('get', '/muster/leader'), /machine/);
  await lab.sh(1, 'musterctl destroy --yes --no-block first-probe');
  await startProbe('second-probe', '--no-block');
  for (const machine of [1, 2]) await untilText(() => probesOn(machine), 'inactive active');
  expect(await probesOn(3)).toBe('active inactive');
  expect(await invocations()).toEqual(before);
  expect(await lab.sh(3, 'systemctl show -P StatusText musterd')).toContain('etcd is not trusted');
  expect(await log()).not.toMatch(/won leadership|registered this machine|carried out a task/);
});

test('setup repairs that machine, which needs no accept', async () => {
  await laptop.sh('musterctl setup --yes m1 m2 m3');
  await untilText(() => probesOn(3), 'inactive active');
  expect(await versions()).toBe(nextVersion);
  await untilText(() => production.request('shop.example.org/orders', { machine: 3 }), order);
});
