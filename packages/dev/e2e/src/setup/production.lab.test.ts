// lab: 400 s
// needs: root:bare-trixie sshd curl pebble rclone git
// oxlint-disable jest/no-standalone-expect -- The linter does not know the `test` of sequenceIn.
import { quote } from '@muster/lab/cluster';
import { Lab, untilText } from '@muster/lab/lab';
import { sequenceIn } from '@muster/lab/testing/sequence';
import { writeOnLaptop } from './backed-up-applications.ts';
import { closedWindow, Production } from './production.ts';
import { Readme } from './readme.ts';

// This file runs the commands of README.md. Only their placeholders are replaced. m1 is also the git host.

jest.setTimeout(1_200_000);

const lab = new Lab();
const test = sequenceIn(lab);
const production = new Production(lab);
const { laptop } = production;
const readme = new Readme();

/** Types a command of the README into bash, in the application's folder, and agrees to its questions. */
async function run(start: string, folder = 'shop'): Promise<string> {
  const { address } = await lab.machine(1);
  const command = readme
    .take(start)
    .replace('root@a root@b root@c', 'm1')
    .replace('--certificates letsencrypt-staging', production.certificateOptions)
    .replace('git@example.org:team/', `root@${address}:`)
    .replace('02:00/4h', closedWindow);
  return laptop.onTerminal(`cd ${folder} && bash -c ${quote(command)}`);
}

const push = () =>
  laptop.sh(`cd shop; git add -A; git -c user.name=test -c user.email=test@example.org commit -qm change
    git push -q origin main`);
const updates = async (): Promise<unknown> =>
  JSON.parse(await laptop.sh('musterctl updates -o json'));

afterAll(() => production.close());

test('setup gives a single bare host a CA, alerts, backups and OS updates', async () => {
  await production.boot(1, 'git');
  const registry = await production.openRegistry();
  await writeOnLaptop(laptop, 'shop/.npmrc', `registry=${registry.url}`);
  await lab.sh(
    1,
    'DEBIAN_FRONTEND=noninteractive apt-get -qy --no-install-recommends install unattended-upgrades',
  );
  await lab.sh(
    1,
    `echo 'Unattended-Upgrade::Package-Blacklist { "perl-b"; "da.h$"; };' >/etc/apt/apt.conf.d/51mine`,
  );
  const said = await run('setup');
  expect(said).toMatch(/turn unattended-upgrades off on m1[^]*The cluster is ready/);
  expect(await lab.sh(1, 'apt-mark showhold')).toBe('dash\nperl-base');
  expect(said).not.toMatch(/Not set up|sesame|secret-key/);
  expect(production.alerts).toEqual([expect.stringMatching(/^Test/)]);
  expect(await lab.sh(1, 'apt-config shell days APT::Periodic::Unattended-Upgrade')).toBe(
    "days='0'",
  );
  expect(await lab.sh(1, 'pg_lsclusters -h; systemctl is-enabled postgresql || true')).toMatch(
    / down .*\ndisabled$/,
  );
  expect(await laptop.sh('musterctl cluster')).toContain('rebalance=auto');
});

test('three more commands give Express its certificate, variables and database', async () => {
  await run('new --host');
  await run('env import');
  expect(await run('apply units')).toContain('Built shop');
  await untilText(() => production.request('shop.example.org/orders'), '[]');
  await production.request('shop.example.org/orders/tea', { method: 'POST' });
  expect(await production.sql('shop', 'TABLE orders')).toBe('tea');
  expect(JSON.parse(await production.request('shop.example.org/'))).toEqual([
    'Hello,\nworld',
    'production',
  ]);
});

test('new sync and apply print a deploy key for the repository', async () => {
  await lab.sh(1, 'git init -q --bare -b main /root/shop.git');
  await laptop.sh(`cd shop; git init -qb main; git remote add origin m1:shop.git
    echo node_modules >.gitignore`);
  await push();
  await run('new sync');
  const key = /^ssh-ed25519 .*/m.exec(await run('apply sync'))?.[0];
  expect(key).toContain('sync-key-shop');
  await lab.sh(1, `echo '${key}' >>/root/.ssh/authorized_keys`);
});

test('the sample unit answers at its route', async () => {
  const server = `require('http').createServer((_, res) => res.end('hello')).listen(process.env.PORT)`;
  await writeOnLaptop(laptop, 'hello/hello.service', readme.unitFile('hello/hello.service'));
  await writeOnLaptop(laptop, 'hello/app/server.js', server);
  await run('apply --project hello', '.');
  await untilText(() => production.request('hello.example.org/'), 'hello');
});

test('start runs three instances of a template', async () => {
  await writeOnLaptop(laptop, 'web@.service', '[Service]\nExecStart=sleep infinity');
  await run('start', '.');
  const states = () => lab.sh(1, 'systemctl show -P SubState web@1 web@2 web@3 | xargs');
  await untilText(states, 'running running running');
});

test('the cluster deploys the first push, and the second', async () => {
  const untilDeployed = () => laptop.sh('cd shop; musterctl rollout wait --timeout 5m shop');
  await untilText(() => laptop.sh('musterctl status'), /shop follows branch main/, 300_000);
  await untilDeployed();
  await laptop.sh(`sed -i "s/process.env.NODE_ENV/'pushed'/" shop/app.js`);
  await push();
  await untilDeployed();
  expect(await production.request('shop.example.org/')).toContain('pushed');
  expect(await production.request('shop.example.org/orders')).toBe('[{"item":"tea"}]');
});

test('updates set turns on the soak and the rollback', async () => {
  await laptop.sh('musterctl updates off');
  await run('updates set');
  expect(await updates()).toMatchObject({
    groups: [{ window: closedWindow }],
    packageRollouts: [
      { install: 'all', soakMs: 12 * 3_600_000, rollback: true, leavesBootLoader: true },
    ],
  });
});

// The first backup starts after two minutes, which the tests above have used.
test('the database gets its first backup, and nothing is missing', async () => {
  expect(await production.firstBackup('shop')).toMatch(/^\w{64}/);
  const status = await untilText(() => laptop.sh('musterctl status --exit-code'), /Data of/);
  expect(status).not.toContain('Not set up');
});

test('the README has no other command', async () => {
  expect(readme.remainingCommands).toEqual([]);
});

test('Django gets the same [nightly]', async () => {
  await production.deployDjango('m1');
  expect(await production.sql('blog', 'SELECT count(*) FROM auth_user')).toBe('0');
  expect(await production.firstBackup('blog')).toMatch(/^\w{64}/);
});

test('a later setup changes only the named settings, and status names what is missing', async () => {
  const processes = () => lab.sh(1, 'systemctl show -P MainPID musterd proxy shop-db shop-web@1');
  const before = await processes();
  await laptop.sh('musterctl updates pause; musterctl updates set install=security');
  expect(
    await laptop.sh(`musterctl setup --yes m1 --certificates internal --updates 'Sun 03:00/2h'`),
  ).toMatch(/Not set up:\n {2}a trusted certificate: .*--certificates letsencrypt\nAll hosts/);
  expect(await updates()).toMatchObject({
    groups: [{ window: 'Sun 03:00/2h' }],
    packageRollouts: [{ install: 'security', soakMs: 12 * 3_600_000, leavesBootLoader: true }],
  });
  expect(await processes()).toBe(before);
  expect(await laptop.sh('musterctl status')).toContain('Not set up: a trusted certificate.');
  await laptop.sh('musterctl cluster set dismiss=certificates');
  expect(await laptop.sh('musterctl status')).not.toContain('Not set up');
});
