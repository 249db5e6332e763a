// suite: nightly
// lab: 600 s
// needs: root:bare-trixie sshd curl pebble rclone
// oxlint-disable jest/no-standalone-expect -- The linter does not know the `test` of sequenceIn.
import { Lab, untilText } from '@muster/lab/lab';
import { sequenceIn } from '@muster/lab/testing/sequence';
import { Production } from '../setup/production.ts';

jest.setTimeout(1_200_000);

const lab = new Lab();
const test = sequenceIn(lab);
const production = new Production(lab);
const { laptop } = production;

afterAll(() => production.close());

const hosts = 'm1 m2 m3';

test('four commands take Express to production on three bare hosts', async () => {
  await production.boot(4);
  expect(await laptop.sh(production.setupCommand(hosts))).not.toContain('Not set up');
  expect(production.alerts).toEqual([expect.stringMatching(/^Test/)]);
  await production.deployExpress();
  expect(await production.firstBackup('shop')).toMatch(/^\w{64}/);
});

test('Django gets the same', async () => {
  await production.deployDjango(hosts);
  expect(await production.sql('blog', 'SELECT count(*) FROM auth_user')).toBe('0');
  expect(await production.firstBackup('blog')).toMatch(/^\w{64}/);
});

test("after the loss of the database's machine, the commands of the alert bring everything back", async () => {
  await production.request('shop.example.org/orders/tea', { method: 'POST' });
  await laptop.sh('musterctl data backup shop-db');
  const placement = await laptop.sh('musterctl list-units shop-db -o json');
  const { machines } = await lab.status();
  const lost = machines.find(({ id }) => placement.includes(id))?.machine ?? 0;
  await lab.kill(lost);
  const alerts = await untilText(
    async () => production.alerts.join('\n'),
    /lost for good/,
    300_000,
  );
  for (const command of alerts.match(/(?<=lost for good.*: )musterctl .*/g) ?? []) {
    const server = lost === 1 ? 'm3' : 'm1';
    await laptop.sh(`${command.replace('ANY-SERVER', server).replace('NEW-HOST', 'm4')} --yes`);
  }
  await untilText(
    () => production.request('shop.example.org/orders', { machine: 4 }),
    '[{"item":"tea"}]',
  );
  expect(await laptop.sh('musterctl servers')).toContain('3 servers vote');
  await untilText(() => laptop.sh('musterctl status --exit-code'), /Data of/, 300_000);
});
