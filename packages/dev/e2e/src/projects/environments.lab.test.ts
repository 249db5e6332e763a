// lab: 70 s, busy
// needs: postgresql haproxy packaged-etcd
import { execSync } from 'node:child_process';
import { resolve } from 'node:path';
import { installation } from '@muster/lab/fixtures/fresh-machines';
import { Lab, untilText } from '@muster/lab/lab';

jest.setTimeout(400_000);

const units = resolve(import.meta.dirname, '../../../../../units');
const lab = new Lab();
const sh = (command: string): Promise<string> => lab.sh(1, command);

function request(method: string, host: string, path: string): Promise<string> {
  const script = `http.request({ host: '127.0.0.1', method: '${method}', path: '${path}',
    headers: { host: '${host}' } }, (answer) => answer.pipe(process.stdout)).end()`;
  return sh(`node -e "${script}"`);
}

const psql = (unit: string, statement: string): Promise<string> =>
  sh(`musterctl run ${unit} -- /srv/shop-env psql -Atc '${statement}'`);
const productionProcesses = (): Promise<string> =>
  sh(
    'systemctl show -p Id,InvocationID,MainPID shop-db shop-worker shop-web@1 shop-web@2 shop-web@3',
  );

beforeAll(async () => {
  // Debian 12's own etcd is too old for `init`.
  const etcd = execSync('../scripts/package --etcd', { cwd: units, encoding: 'utf8' }).trim();
  await lab.up(1, { etcd: 0, binds: [units, etcd] });
  await sh(`${installation()}; cp -rL ${etcd} /usr/lib/muster; cp -r ${units}/shop /root`);
  await sh(`musterctl init --address ${(await lab.machine(1)).address}`);
  await sh(`musterctl start ${units}/proxy/proxy.service`);
  // With the same password, only the renaming keeps staging out of production's database.
  for (const name of ['shop-db-password', 'staging-shop-db-password'])
    await sh(`printf secret | musterctl credential set ${name}`);
});
afterAll(() => lab.down());

test("dropping staging's tables and destroying it leaves production untouched", async () => {
  await sh('musterctl apply --yes /root/shop');
  await untilText(() => request('POST', 'shop.localhost', '/orders?product=Honey'), /^order 1/);
  const before = await productionProcesses();
  expect(before).not.toContain('MainPID=0');

  await sh('musterctl apply --yes /root/shop /root/shop/staging');
  const host = 'staging.shop.localhost';
  await untilText(() => request('POST', host, '/orders?product=Coffee'), /^order 1/);
  expect(await request('GET', host, '/up')).toContain('staging-shop-web@1');
  expect(await psql('staging-shop-db', 'SELECT product FROM orders')).toBe('Coffee');

  const astray = 'musterctl run staging-shop-db -- /srv/shop-env psql -p 8032 -c SELECT';
  expect(await sh(`! ${astray} 2>&1`)).toContain('authentication failed for user "staging-shop"');

  await psql('staging-shop-db', 'DROP TABLE orders');
  expect(await request('GET', host, '/orders')).toContain('does not answer');
  await sh('musterctl destroy --yes --project staging-shop');

  expect(await sh('systemctl list-units --state=running --plain')).not.toContain('staging');
  expect(await productionProcesses()).toBe(before);
  expect(await psql('shop-db', 'SELECT product FROM orders')).toBe('Honey');
  expect(await request('POST', 'shop.localhost', '/orders?product=Honey')).toBe('order 2');
});
