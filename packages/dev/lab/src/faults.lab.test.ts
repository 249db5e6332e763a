// needs: nft wirefilter
// suite: nightly
import { existsSync, readFileSync } from 'node:fs';
import { Cluster, quote } from './cluster.ts';
import { Lab, longLease, untilText } from './lab.ts';

jest.setTimeout(300_000);

const lab = new Lab();
let cluster: Cluster;

beforeAll(async () => {
  cluster = await Cluster.up(3, longLease, lab);
  for (const machine of [2, 3]) await startEcho(machine);
});
afterAll(() => lab.down());

test('a link delays and loses packets', async () => {
  await lab.link(2, { delay: 50, jitter: 10, loss: 50 });
  const times = await roundTrips(1, 2);
  expect(times.length).toBeGreaterThan(10);
  expect(times.length).toBeLessThan(90);
  expect(Math.min(...times)).toBeGreaterThanOrEqual(39);
  await lab.link(2, {});
  expect(await roundTrips(1, 2)).toHaveLength(100);
});

test('a partition separates only its two machines', async () => {
  await lab.partition(1, 2);
  expect([await reaches(1, 2), await reaches(1, 3), await reaches(3, 2)]).toEqual([
    false,
    true,
    true,
  ]);
  await lab.heal(2, 1);
  expect(await reaches(1, 2)).toBe(true);
});

test('a small MTU, closed ports and a share of CPU outlast a power cut', async () => {
  await lab.link(2, { mtu: 1400 });
  await lab.closePorts(2, '7000');
  await lab.limitCpu(2, 80);
  await lab.kill(2);
  await lab.boot(2);
  await startEcho(2);
  expect(cpuQuota(2)).toBe(80_000);
  await lab.limitCpu(2, 'max');
  expect(await reaches(1, 2)).toBe(false);
  await lab.openPorts(2);
  expect([await reaches(1, 2, 1400), await reaches(1, 2, 1401)]).toEqual([true, false]);
  await lab.link(2, {});
  expect(await reaches(1, 2, 1500)).toBe(true);
});

test('the wall clock of a running musterd can be shifted', async () => {
  await lab.shiftClock(3, 0);
  const mainPid = (): Promise<string> => lab.sh(3, 'systemctl show -P MainPID musterd');
  const before = await mainPid();
  await lab.shiftClock(3, -7200);
  await untilText(
    () => lab.sh(3, 'journalctl -q -u musterd -o cat'),
    /clock of this machine was set/,
  );
  expect(await mainPid()).toBe(before);
  const request = `http.get({ socketPath: '/run/muster/muster.sock', path: '/v1/version' },
    (response) => console.log(response.resume().headers.date))`;
  const date = await lab.sh(3, `node -e ${quote(request)}`);
  expect(Date.parse(date)).toBeCloseTo(Date.now() - 7_200_000, -5);
  const times = 'JSON.stringify([Date.now(), +new Date(), +new Date(5)])';
  const shown = await lab.sh(3, `node -r /etc/lab-clock.cjs -p ${quote(times)}`);
  const shifted = expect.closeTo(Date.now() - 7_200_000, -5);
  expect(JSON.parse(shown)).toEqual([shifted, shifted, 5]);
});

async function startEcho(machine: number): Promise<void> {
  const program = `const socket = dgram.createSocket('udp4');
    socket.on('message', (data, from) => socket.send(data, from.port, from.address));
    socket.bind(7000, () => console.log('listening'))`;
  await lab.sh(machine, `systemd-run -q --unit=echo $(command -v node) -e ${quote(program)}`);
  await untilText(() => lab.sh(machine, 'journalctl -q -b -u echo -o cat'), /^listening$/m);
}

/** Sends 100 IP packets of this size. @returns the ms after which those came back that did */
async function roundTrips(from: number, to: number, bytes = 100): Promise<number[]> {
  const program = `const [socket, times] = [dgram.createSocket('udp4'), []];
    socket.on('message', (data) => times.push(performance.now() - parseFloat(data))).unref();
    const send = () => socket.send(String(performance.now()).padEnd(${bytes} - 28), 7000, '${cluster.at(to).address}');
    for (let i = 0; i < 100; i++) setTimeout(send, 10 * i);
    setTimeout(() => console.log(JSON.stringify(times)), 3000)`;
  const times: number[] = JSON.parse(await lab.sh(from, `node -e ${quote(program)}`));
  return times;
}

async function reaches(from: number, to: number, bytes?: number): Promise<boolean> {
  return (await roundTrips(from, to, bytes)).length > 0;
}

/** Returns the µs that a machine gets in 100 ms, with cgroups v1 or v2. */
function cpuQuota(machine: number): number {
  const group = `muster-lab-${lab.name}/m${machine}`;
  const [v1, v2] = [
    `/sys/fs/cgroup/cpu/${group}/cpu.cfs_quota_us`,
    `/sys/fs/cgroup/${group}/cpu.max`,
  ];
  return Number.parseInt(readFileSync(existsSync(v1) ? v1 : v2, 'utf8'), 10);
}
