// oxlint-disable jest/no-standalone-expect -- The linter does not know the `test` of sequenceIn.
import { chmod, copyFile } from 'node:fs/promises';
import { Outside } from '@muster/lab/fixtures/outside';
import { Lab, untilText } from '@muster/lab/lab';
import { builds, version } from '@muster/lab/packages';
import { sequenceIn } from '@muster/lab/testing/sequence';
import { PageCommands } from '../install/page-commands.ts';
import { mirrorDebian } from './debian-mirror.ts';

jest.setTimeout(1_800_000);

const lab = new Lab();
const test = sequenceIn(lab);
const outside = new Outside(lab);
const page = new PageCommands(lab, ['start/first-application.md']);

afterAll(() => lab.down());
afterAll(() => outside.close());

test('at most ten commands of the guide lead from bare machines to the shop', async () => {
  expect(page.left.flatMap((command) => command.split(/&&|;/)).length).toBeLessThanOrEqual(10);
  const { directory } = outside;
  const name = `muster_${version}_amd64.deb`;
  const deb = builds === undefined ? await lab.package() : `${builds}/current/${name}`;
  // apt reads packages as a user of its own.
  await chmod(directory, 0o755);
  await copyFile(deb, `${directory}/${name}`);
  await lab.up(3, { system: 'bare-trixie', etcd: 0, binds: [directory] });
  const [install = ''] = page.left;
  await mirrorDebian(lab, directory, install.replace(/^apt install( -\S+)*/, ''));
  const { machines } = await lab.status();
  for (const { machine } of machines) await lab.sh(machine, `cp ${directory}/${name} /root`);

  const cast = Object.fromEntries(machines.map((each) => [`m${each.machine}`, each]));
  await page.follow('Make the cluster', cast);
  await page.follow('Deploy the shop', cast);
  expect(page.left).toEqual([]);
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
