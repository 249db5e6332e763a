// lab: 150 s
// suite: nightly
import { openNamedShop } from '@muster/lab/fixtures/named-shop';
import { machines } from '@muster/lab/fixtures/shop';
import type { Observation, Shop } from '@muster/lab/fixtures/shop';
import { databaseDown } from '@muster/lab/fixtures/shop-programs';
import { Lab, longLease, untilText } from '@muster/lab/lab';

jest.setTimeout(240_000);

const lab = new Lab();
let shop: Shop;

beforeAll(async () => {
  shop = await openNamedShop(
    lab,
    'Check=/up\nCheckStartSec=10s\nCheckRestartSec=4s\nMinReadySec=1s',
    longLease,
  );
});
afterAll(() => lab.down());

function expectNoFailure({ requests, errors, ran }: Observation, status = 0): void {
  expect({ errors, ...ran }).toEqual({ ...ran, errors: [], status });
  expect(requests).toBeGreaterThan(0);
}

test('no request fails in a deploy of the only instance', async () => {
  expectNoFailure(await shop.deploy());
});

test('no request fails in a deploy of three instances', async () => {
  expectNoFailure(await shop.scale(3));
  expectNoFailure(await shop.deploy());
});

test('no request fails when a machine reboots with its instance', async () => {
  expectNoFailure(await shop.reboot());
});

test('no request fails in a scale-down', async () => {
  expectNoFailure(await shop.scale(2));
});

test('a version that answers 500 fails no request, and apply says why it ends with 1', async () => {
  const seen = await shop.deploy('answers 500');
  expectNoFailure(seen, 1);
  const said = `${seen.ran.stdout}${seen.ran.stderr}`;
  expect(said).toMatch(/GET http:\S+:8080\/up: 500/);
  expect(said).toMatch(/version \d starts/);
});

test('a copy that gets SIGSTOP leaves the name, and is restarted', async () => {
  await lab.sh(await shop.machineOfFirst(), 'systemctl kill -s STOP web@1.service');
  await shop.untilServed(1);
  await shop.untilServed();
});

test('without their database all copies stay in the name, and one is restarted', async () => {
  const pids = async (): Promise<number[]> =>
    (await shop.cluster.running(['web@1.service', 'web@2.service'])).map(({ mainPid }) => mainPid);
  const before = await pids();
  const restarted = async (): Promise<string> =>
    String((await pids()).filter((pid) => !before.includes(pid)).length);
  await Promise.all(machines.map((machine) => lab.sh(machine, `touch ${databaseDown}`)));
  await untilText(restarted, /[12]/);
  await shop.untilServed();
  expect(await restarted()).toBe('1');
});
