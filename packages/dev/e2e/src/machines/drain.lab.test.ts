import { readFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { Cluster } from '@muster/lab/cluster';
import { server } from '@muster/lab/fixtures/update-lab';
import { longLease, waitFor } from '@muster/lab/lab';
import type { Ran } from '@muster/lab/lab';
import { ServicePoller } from '@muster/lab/service-poller';

jest.setTimeout(300_000);

let cluster: Cluster;
beforeAll(async () => {
  cluster = await Cluster.up(5, longLease);
});
afterAll(() => cluster?.lab.down());

async function drain(machine: number): Promise<Ran> {
  const { name } = cluster.at(machine);
  return cluster.lab.musterctl(['drain', name]);
}

async function uncordon(machine: number): Promise<void> {
  await cluster.lab.musterctl(['uncordon', cluster.at(machine).name]);
}

test('five machines are drained in turn, and no service misses a poll', async () => {
  const group = [1, 2, 3, 4, 5, 6].map((i) => `web@${i}.service`);
  await cluster.launch([
    server('single.service', '8000', 'MinReadySec=1s'),
    ...group.map((name) => server(name, '800%i', 'MaxUnavailable=0\nMinReadySec=1s')),
  ]);
  const { machines } = await cluster.lab.status();
  const ports = [8000, 8001, 8002, 8003, 8004, 8005, 8006];
  const poller = new ServicePoller(
    cluster.lab,
    ports,
    machines.map(({ address }) => address),
  );
  for (const { machine } of machines) {
    const { status, stdout, stderr } = await drain(machine);
    expect({ status, stderr }).toEqual({ status: 0, stderr: '' });
    expect(stdout).toMatch(/units? ha(?:s|ve) moved\.\n.* is drained\./);
    const running = await cluster.running([...group, 'single.service']);
    expect(running.filter((each) => each.machine === machine)).toEqual([]);
    await uncordon(machine);
  }
  const polled = await poller.stop();
  for (const [port, { polls, misses }] of polled) {
    expect({ port, misses }).toEqual({ port, misses: [] });
    expect(polls).toBeGreaterThan(50);
  }
  await cluster.destroy([...group, 'single.service']);
});

interface Sign {
  readonly what: string;
  readonly unit: string;
  /** Seconds of the clock that all machines share. */
  readonly at: number;
}

/** Starts and ends that the units have logged, on all machines, in order. */
async function signs(): Promise<readonly Sign[]> {
  const texts = (await cluster.lab.status()).machines.map(({ socket }) =>
    readFile(join(dirname(socket), 'journal'), 'utf8').catch(() => ''),
  );
  const lines = (await Promise.all(texts)).flatMap((text) => text.split('\n').filter(Boolean));
  return lines
    .map((line) => {
      const [what = '', unit = '', at] = line.split(' ');
      return { what, unit, at: Number(at) };
    })
    .sort((a, b) => a.at - b.at);
}

/** How long it can take until the leader knows that a unit is down. */
const unseenSeconds = 2;

test('no unit is stopped while as many as MaxUnavailable= are down, also after one was killed [nightly]', async () => {
  const say = (what: string): string =>
    `echo "${what} %n $$(cut -d" " -f1 /proc/uptime)" >> /run/muster-api/journal`;
  const file = `[Service]
ExecStart=/bin/sh -c '${say('up')}; exec sleep infinity'
ExecStopPost=/bin/sh -c '${say('down')}'
[X-Fleet]
OnPartition=stop
MaxUnavailable=2
PreferMetadata=full=yes
`;
  const group = Array.from({ length: 8 }, (_, i) => `job@${i}.service`);
  const { name } = cluster.at(2);
  await cluster.lab.musterctl(['metadata', 'set', name, 'full=yes']);
  await cluster.launch(group.map((unit) => ({ name: unit, file })));
  expect((await cluster.running(group)).map(({ machine }) => machine)).toEqual(group.map(() => 2));
  const draining = drain(2);
  await waitFor(
    'the first unit to have moved',
    async () => {
      const all = await signs();
      const isMoving = all.some(({ what }) => what === 'down');
      return isMoving ? { done: true, value: undefined } : { done: false, saw: 'no end' };
    },
    30_000,
  );
  await cluster.lab.sh(2, 'systemctl kill -s KILL job@7.service');
  expect(await draining).toMatchObject({ status: 0 });
  const down = new Set<string>();
  const faults: string[] = [];
  let killedAt = Infinity;
  for (const { what, unit, at } of await signs()) {
    if (what === 'up') {
      down.delete(unit);
      continue;
    }
    if (unit === 'job@7.service' && killedAt === Infinity) killedAt = at;
    const isKnown = Math.abs(at - killedAt) > unseenSeconds;
    if (isKnown && down.size >= 2) faults.push(`${unit} at ${at} with ${[...down].join(', ')}`);
    down.add(unit);
  }
  expect(faults).toEqual([]);
  expect([...down]).toEqual([]);
  expect((await cluster.running(group)).filter(({ machine }) => machine === 2)).toEqual([]);
});
