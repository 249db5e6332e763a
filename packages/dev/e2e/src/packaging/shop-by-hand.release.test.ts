// oxlint-disable jest/no-standalone-expect -- The linter does not know the `test` of sequenceIn.
import { chmod, copyFile } from 'node:fs/promises';
import { Outside } from '@muster/lab/fixtures/outside';
import { Lab, untilText } from '@muster/lab/lab';
import { builds, version } from '@muster/lab/packages';
import { sequenceIn } from '@muster/lab/testing/sequence';
import { mirrorDebian } from './debian-mirror.ts';

jest.setTimeout(1_800_000);

const lab = new Lab();
const test = sequenceIn(lab);
const outside = new Outside(lab);
const packages = './muster_*.deb haproxy nodejs postgresql libnss-systemd';

afterAll(() => lab.down());
afterAll(() => outside.close());

test('the .deb alone leads from bare machines to the shop', async () => {
  const { directory } = outside;
  const name = `muster_${version}_amd64.deb`;
  const deb = builds === undefined ? await lab.package() : `${builds}/current/${name}`;
  // apt reads packages as a user of its own.
  await chmod(directory, 0o755);
  await copyFile(deb, `${directory}/${name}`);
  await lab.up(3, { system: 'bare-trixie', etcd: 0, binds: [directory] });
  await mirrorDebian(lab, directory, packages);
  const install = `cd ${directory}; DEBIAN_FRONTEND=noninteractive apt install --update -y ${packages}`;
  for (const machine of [1, 2, 3]) await lab.sh(machine, install);
  const created = await lab.sh(1, `musterctl init --address ${(await lab.machine(1)).address}`);
  for (const machine of [2, 3])
    await lab.sh(machine, /musterctl join .*/.exec(created)?.[0] ?? 'false');
  const applied = await lab.sh(
    1,
    `set -e; cd /root; echo secret | musterctl credential set shop-db-password
    printf '[X-Fleet]\\nRoute=\\nRoute=shop.example.org\\n' | install -Dm644 /dev/stdin mine/shop-web@.service.d/host.conf
    musterctl apply --yes /usr/share/muster/examples/proxy /usr/share/muster/examples/shop mine`,
  );
  expect(applied).toContain('https://shop.example.org/');
});

test("each machine takes an order from outside, and only the user's host has a route", async () => {
  const ca = outside.write('ca.pem', await lab.sh(1, 'musterctl routes --ca'));
  const curl = ['curl', '-sS', '-m', '30', '--noproxy', '*', '--cacert', ca, '--connect-to'];
  for (const { machine, address } of (await lab.status()).machines) {
    const ask = (method: string, path: string): Promise<string> =>
      lab.net(...curl, `::${address}:`, '-X', method, `https://shop.example.org${path}`);
    await untilText(() => ask('GET', '/'), /<h1>/);
    expect(await ask('POST', '/orders?product=Coffee')).toBe(`order ${machine}`);
  }
  const routes = await lab.sh(1, 'musterctl routes --no-legend');
  expect(routes.match(/^\S+/gm)).toEqual(['shop.example.org']);
});
