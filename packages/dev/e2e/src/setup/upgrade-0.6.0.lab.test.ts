// lab: 900 s
// needs: root:podman sshd curl pebble rclone git release:8d2aef9dd
// suite: nightly
// oxlint-disable jest/no-standalone-expect -- The linter does not know the `test` of sequenceIn.
import { Outside } from '@muster/lab/fixtures/outside';
import { serveImages } from '@muster/lab/fixtures/podman-cluster';
import { Lab, untilText } from '@muster/lab/lab';
import { nextVersion, sh } from '@muster/lab/packages';
import { buildOf, runningBuild } from '@muster/lab/releases';
import { sequenceIn } from '@muster/lab/testing/sequence';
import {
  composeProject,
  insertRow,
  sqliteService,
  untilRows,
  writeOnLaptop,
} from './backed-up-applications.ts';
import { Laptop } from './laptop.ts';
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
const applications = [sqliteService, composeProject];
const order = '[{"item":"book"}]';
const syncs = ['sync.service', 'sync-notes.service', 'sync-cart.service'];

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
const revisions = () =>
  laptop.sh(`for project in shop notes cart pr7-cart
    do musterctl status $project | grep -o "^Project $project, revision [0-9]*"; done`);
const buildsOfSyncs = async () =>
  (await onAll('journalctl -qo cat -u sync-cart.service')).join('\n').match(/Building cart/g);

/** Requests all applications at the address in its argument, and prints each response or error. */
const visitor = `while sleep 0.2; do
  curl -qsS --noproxy '*' -m 30 -w '\\n' --cacert ${laptop.directory}/home/ca.pem \
    --connect-to "::$0:" https://shop.example.org/orders 2>&1
  for name in cart pr7.cart; do
    curl -qsSk --noproxy '*' -m 30 --connect-to "::$0:" "https://$name.example.org/" 2>&1
  done
  for name in notes wiki; do curl -qsS --noproxy '*' -m 30 -H "Host: $name.test" "http://$0/rows" 2>&1; done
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
  const count = async (): Promise<number> => {
    const journals = await onAll(`journalctl -u ${unit} JOB_TYPE=start JOB_RESULT=done -qo cat`);
    return journals.flatMap((text) => text.split('\n')).filter((line) => line !== '').length;
  };
  const before = await count();
  await untilText(async () => `${(await count()) >= before + 2}`, 'true', 300_000);
}

async function untilAllHaveOneRow(): Promise<void> {
  for (const app of applications)
    for (const address of await addresses()) await untilRows(laptop, address, app, 'one');
}

afterAll(() => outside.close());
afterAll(() => production.close());

test('0.6.0 runs with the firewall, encryption, a database, backups and a sync timer', async () => {
  await production.boot(3, 'git wireguard-tools wireguard-go', { system: 'podman', storage: true });
  await serveImages(lab);
  await production.openRegistry();
  const build = await buildOf('8d2aef9dd', '--deb');
  await sh(`install -D ${build}/musterctl.cjs ${release}/musterctl; cp ${build}/muster.deb ${release}
    git archive 8d2aef9dd units/sync | tar -xC ${release}; chmod -R a+rX ${release}`);
  await withRelease(
    `${production.setupCommand('m1 m2 m3')} --install git --encryption --package ${release}/muster.deb`,
  );
  for (const project of ['shop', 'notes', 'cart'])
    await onAll(`git config --system --add safe.directory ${originOf(project)}`);
  await withRelease(`git init -q --bare -b main ${originOf('shop')}; cd shop; git init -qb main
    musterctl new node --no-build --host shop.example.org --with postgres --migrate 'node migrate.js'
    musterctl env import shop .env; rm .env
    ${addSyncTimer}
    ${push('shop')}
    musterctl apply --yes units`);
  await untilText(() => production.request('shop.example.org/orders'), '[]');
  await production.request('shop.example.org/orders/book', { method: 'POST' });
  await production.firstBackup('shop');
  await untilSynced('sync.service');
  expect(await versions()).toBe('0.6.0');
  expect(await withRelease('musterctl cluster')).toMatch(/^(?=[^]*firewall=on)[^]*encryption=on/);
});

test('0.6.0 also runs a Compose project, and a project with a disk image that follows git', async () => {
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

test('0.6.0 also builds a project that follows git, and a preview of it', async () => {
  for (const [file, text] of Object.entries(cartFiles))
    await writeOnLaptop(laptop, `cart/${file}`, text);
  await withRelease(`git init -q --bare -b main ${originOf('cart')}; cd cart; git init -qb main
    musterctl new node --project cart --host cart.example.org
    ${push('cart')}
    musterctl new sync --yes file://${originOf('cart')} --path units; musterctl apply --yes sync`);
  await untilText(() => withRelease('musterctl status'), /cart follows branch main/, 300_000);
  await untilText(() => withRelease('musterctl status cart'), /State: done/, 300_000);
  await withRelease(`cd cart
    musterctl preview enable cart --memory 16G --cpus 8 --units 40 --ports 9100-9199
    musterctl --as-deployer previews-cart apply --yes --timeout 10m --env pr7 units`);
  for (const name of ['cart', 'pr7.cart'])
    await untilText(() => production.request(`${name}.example.org/`), 'built');
  expect(await buildsOfSyncs()).toHaveLength(1);
});

test('setup upgrades it without a failed request or a restarted unit, and the syncs change nothing', async () => {
  const invocations = () =>
    onAll(
      "systemctl show -P InvocationID proxy shop-db 'shop-web@*' shop-migrate notes wiki-web '*cart-web@*' | sort",
    );
  const before = await invocations();
  expect(before.join().match(/\w+/g)?.length).toBeGreaterThanOrEqual(12);
  const revisionsBefore = await revisions();
  const [oldBuild] = await builds();
  const visitors = (await addresses()).map((address) =>
    outside.start(['sh', '-c', visitor, address]),
  );

  await laptop.sh('musterctl setup --yes m1 m2 m3');
  expect(await versions()).toBe(nextVersion);
  expect(await builds()).not.toContain(oldBuild);
  // When this unit runs, each new agent has looked at all the others.
  await writeOnLaptop(
    laptop,
    'probe/probe.service',
    '[Service]\nExecStart=sleep infinity\n[X-Fleet]\nGlobal=true',
  );
  await laptop.sh('musterctl apply --yes --project probe probe');
  await Promise.all(syncs.map(untilSynced));
  expect(await revisions()).toBe(revisionsBefore);
  expect(await buildsOfSyncs()).toHaveLength(1);
  for (const name of ['shop', 'cart'])
    await laptop.sh(`cd ${name}; musterctl plan --exit-code units`);
  for (const { name } of applications) await laptop.sh(`musterctl plan --exit-code ${name}`);
  const status = () => laptop.sh('musterctl status --exit-code; echo well').catch(String);
  expect(await untilText(status, /\nwell$/, 300_000)).toContain('Data of');

  expect(await invocations()).toEqual(before);
  for (const { child } of visitors) child.kill();
  const responses = visitors.flatMap(({ lines }) => lines);
  const failed = responses.filter((response) => ![order, 'one', 'built'].includes(response));
  process.stderr.write(`upgrade of 0.6.0: ${responses.length} requests, ${failed.length} failed\n`);
  expect(failed).toEqual([]);
  for (const { lines } of visitors) expect(lines.length).toBeGreaterThan(10);
  for (const tables of await onAll('nft list tables')) expect(tables).toContain('muster-firewall');
  const settings = await laptop.sh('musterctl cluster');
  expect(settings).toContain('encryption=on');
  expect(settings).toContain('firewall-etcd=closed');
  expect(await laptop.sh('musterctl status')).toContain('notes follows branch main');
});

test('the old timer deploys the next push, and the snapshots of 0.6.0 are listed', async () => {
  await laptop.sh(`cd shop; sed -i "s/process.env.NODE_ENV/'pushed'/" app.js; ${push('shop')}`);
  await untilText(() => production.request('shop.example.org/'), /pushed/, 300_000);
  expect(await laptop.sh('musterctl data list shop-db --no-legend')).toMatch(/^\w{8} .* this/);
});

test('the next push of the project with a build is built and deployed', async () => {
  await laptop.sh(`cd cart; sed -i s/built/rebuilt/ package.json; ${push('cart')}`);
  await untilText(() => production.request('cart.example.org/'), 'rebuilt', 300_000);
  expect(await buildsOfSyncs()).toHaveLength(2);
  expect(await production.request('pr7.cart.example.org/')).toBe('built');
});

test('the new version restores the snapshots of 0.6.0', async () => {
  for (const app of applications) {
    await insertRow(laptop, app, 'two');
    expect(await laptop.sh(`musterctl data restore --yes ${app.unit}`)).toContain('is restored');
  }
  await untilAllHaveOneRow();
});
