import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { firstId, TrustedCluster } from '../../../../../api/src/testing/trusted-cluster.ts';
import { CliCluster } from '../../testing/cli-cluster.ts';

let cli: CliCluster;
let cluster: TrustedCluster;
beforeEach(async () => {
  cli = await CliCluster.open();
  cluster = await TrustedCluster.open();
});
afterEach(() => Promise.all([cli.close(), cluster.close()]));

const run = (line: string) =>
  cli.run('musterctl', line.split(' '), {
    HOME: cli.dir,
    MUSTER_ENDPOINT: `unix:${cluster.first.socket}`,
  });

test('limits are set, listed, named in a plan, and removed after the deployers', async () => {
  expect(
    await run('limits set shop --memory 8GB --cpus 0.5 --units 20 --ports 8000-8099,5432'),
  ).toEqual({
    status: 0,
    out: 'Project shop is sandboxed. Its names begin with shop-.\nOn the machines it reaches only its own ports, DNS and the proxy. --connect opens others.\n',
    err: '',
  });
  cluster.placed.addMachine(firstId, '127.0.0.1', {
    hostname: 'old',
    lacksPortFilter: true,
  });
  const { out, err } = await run('limits');
  expect(out).toMatch(/^shop +0\/8G +0\/0\.5 +0\/20 +5432,8000-8099 +none$/m);
  expect(err).toContain('ignores SocketBindDeny= on old');
  cli.unitFile('shop-a.service', '# web\n\n[Service]\nUser=root\nExecStart=/bin/true\n');
  expect((await run(`plan --project shop ${cli.dir}`)).err).toContain(
    'shop-a.service:4: User=root is not allowed',
  );
  await cluster.root.createToken({ role: 'deployer', name: 'ci', project: 'shop' });
  const refused = await run('limits remove shop');
  expect(refused.err).toContain('has deployers');
  await run(/"musterctl (.+)"/.exec(refused.err)?.[1] ?? '');
  expect((await run('limits remove shop')).out).toContain('has no limits any more');
}, 120_000);

test('--connect takes ports, none or any, and names the machines that cannot enforce it', async () => {
  const isolationProblem = 'nft is missing';
  cluster.placed.addMachine(firstId, '127.0.0.1', { hostname: 'bare', isolationProblem });
  const shown = async () => (await run('limits --no-legend --fields connect')).out.trim();
  const { err } = await run('limits set shop --memory 1G --cpus 1 --units 2 --connect 81,80');
  expect(err).toMatch(/^warning: shop gets no units on bare: .* nft is missing\n$/);
  expect(await shown()).toBe('80-81');
  for (const word of ['none', 'any']) {
    await run(`limits set shop --connect ${word}`);
    expect(await shown()).toBe(word);
  }
  for (const wrong of ['', '80,none', 'none --connect 80', '70000'])
    expect(await run(`limits set shop --connect=${wrong}`)).toMatchObject({ status: 2 });
}, 120_000);

test("a preview of the template fits a disk limit, shows its age and gets the pool's variables", async () => {
  const limits = '--memory 8G --cpus 8 --units 20 --disk 1G --hosts shop.localhost';
  await run('new container --project shop --with postgres,redis');
  // A project with limits has no containers, and this cluster stores no files.
  rmSync(`${cli.dir}/units/shop-web@.container`);
  writeFileSync(`${cli.dir}/units/muster.yaml`, 'project: shop\n');
  for (const name of ['db', 'db-check', 'redis']) {
    const file = `${cli.dir}/units/shop-${name}.service`;
    writeFileSync(file, readFileSync(file, 'utf8').replace(/^Files=.*/m, ''));
  }
  await run(`limits set shop ${limits} --ports 9000-9019`);
  const { err } = await run('plan units');
  expect(err).toMatch(/shop-db\.service.*needs a size/);
  expect(err).not.toMatch(/shop-db-check.*needs a size/);

  await run(`preview enable shop ${limits} --ports 9100-9119`);
  const apply = 'apply --yes --no-block --force --env pr7 units';
  expect(await run(apply)).toMatchObject({ status: 0 });
  expect((await run('limits')).out).toMatch(/^pr7-shop .* 512M\/1G +\d+\w$/m);
  expect((await run('env set previews-shop A=1')).err).toContain('every pull request can read');
  await run(apply);
  expect((await run('credential list')).out).toContain('pr7-shop-env');
}, 120_000);
