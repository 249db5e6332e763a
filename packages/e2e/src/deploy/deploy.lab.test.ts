// lab: 120 s
import { Lab, waitFor } from '../lab/lab.ts';
import { databaseDown } from './programs.ts';
import { machines, Shop } from './shop.ts';
import type { Observation } from './shop.ts';

jest.setTimeout(240_000);

const lab = new Lab();
const instances = ['web@1.service', 'web@2.service', 'web@3.service'];
let shop: Shop;

beforeAll(async () => {
  shop = await Shop.up(lab, 'Check=/up\nCheckStartSec=10s\nCheckRestartSec=8s\nMinReadySec=1s');
});
afterAll(() => lab.down());

function expectNoFailure({ requests, errors, ran }: Observation, status = 0): void {
  expect({ errors, ...ran }).toEqual({ ...ran, errors: [], status });
  expect(requests).toBeGreaterThan(0);
}

const everywhere = (command: string): Promise<string[]> =>
  Promise.all(machines.map((machine) => lab.sh(machine, command)));

test('no request fails in a deploy of three instances', async () => {
  expectNoFailure(await shop.deploy());
});

test('no request fails when a machine reboots with its instance', async () => {
  expectNoFailure(await shop.reboot());
});

test('without their database all copies stay in the name, and one is restarted', async () => {
  const pids = async (): Promise<number[]> =>
    (await shop.cluster.running(instances)).map(({ mainPid }) => mainPid);
  const before = await pids();
  const restarted = async (): Promise<number> =>
    (await pids()).filter((pid) => !before.includes(pid)).length;
  await everywhere(`touch ${databaseDown}`);
  const probe = async () =>
    (await restarted()) > 0
      ? ({ done: true, value: undefined } as const)
      : ({ done: false, saw: 'the same processes' } as const);
  await waitFor('a restart', probe, 60_000);
  expect(await everywhere('grep -c " web.muster" /etc/hosts')).toEqual(['3', '3', '3']);
  await everywhere(`rm ${databaseDown}`);
  await shop.untilServed();
  expect(await restarted()).toBe(1);
});

test('a copy that gets SIGSTOP leaves the name', async () => {
  const [last] = await shop.cluster.running(instances.slice(-1));
  const signal = (name: string): Promise<string> =>
    lab.sh(last?.machine ?? 0, `systemctl kill -s ${name} web@3.service`);
  await signal('STOP');
  await shop.untilServed(2);
  await signal('CONT');
});

test('no request fails in a scale-down, nor in a deploy of the only instance', async () => {
  expectNoFailure(await shop.scale(1));
  expectNoFailure(await shop.deploy());
});

test('a version that answers 500 fails no request, and apply says why it ends with 1', async () => {
  const seen = await shop.deploy('answers 500');
  expectNoFailure(seen, 1);
  const said = `${seen.ran.stdout}${seen.ran.stderr}`;
  expect(said).toMatch(/GET http:\S+:8080\/up: 500/);
  expect(said).toMatch(/version \d starts/);
});
