// lab: 130 s
// needs: root:bare-trixie deb
// suite: nightly
// oxlint-disable jest/no-standalone-expect -- The linter does not know the `test` of sequenceIn.
import { Cluster, sleeper } from '@muster/lab/cluster';
import type { Running } from '@muster/lab/cluster';
import { killAfterEachStep } from '@muster/lab/fixtures/fresh-machines';
import { Lab, untilText } from '@muster/lab/lab';
import { sequenceIn } from '@muster/lab/testing/sequence';

// The only server and a worker, installed from the .deb.

jest.setTimeout(300_000);

const lab = new Lab();
const test = sequenceIn(lab);
const units = ['on-server.service', 'on-worker.service'];
let cluster: Cluster;
let before: readonly Running[];
let from: string;
let to: string;

afterAll(() => lab.down());

async function refusal(machine: number, command: string): Promise<string> {
  const { status, stderr } = await lab.try(machine, command);
  return `${status} ${stderr.trim()}`;
}

test('a server that has lost its address says so', async () => {
  cluster = await Cluster.up(2, { servers: 1 }, lab);
  from = cluster.at(1).address;
  to = from.replace(/\d+$/, '77');
  await cluster.launch([
    sleeper('on-server.service', 'MachineMetadata=muster-role=server\nPorts=80'),
    sleeper('on-worker.service', 'MachineMetadata=muster-role=worker'),
  ]);
  before = await cluster.running(units);
  await lab.sh(1, `echo ETCD_MAX_WALS=7 >>/var/lib/muster/etcd/etcd.env`);
  // The server can tell only a worker whose address it has noted.
  await untilText(
    () => lab.sh(1, 'cat /var/lib/muster/machines.json'),
    new RegExp(`"${cluster.at(2).address}"`),
  );

  await lab.changeAddress(1, to);
  const sentence = new RegExp(`no longer has its address ${from}.*musterctl set-address`);
  await untilText(() => lab.sh(1, 'systemctl show -P StatusText musterd'), sentence);
  expect(await lab.sh(1, 'journalctl -qu musterd -o cat')).toMatch(sentence);
  expect(await refusal(1, 'musterctl status')).toMatch(sentence);
});

test('a refused set-address changes nothing', async () => {
  const look = 'cat /var/lib/muster/etcd/etcd.env; systemctl show -P MainPID musterd muster-etcd';
  const state = await lab.sh(1, look);
  expect(await refusal(1, `musterctl set-address --yes ${from}`)).toMatch(/^2 .* no IP address/);
  expect(await refusal(1, 'musterctl set-address')).toMatch(/^2 .*--yes/);
  expect(await lab.sh(1, look)).toBe(state);
});

test('set-address can be killed after each step, and the worker follows', async () => {
  const steps = await killAfterEachStep(lab, 1, 'musterctl set-address --yes');
  expect(steps).toContain('changing the list of servers');
  await cluster.settled();
  expect(await lab.sh(2, 'cat /var/lib/muster/membership.json')).toContain(`"${to}"`);
  await untilText(() => lab.sh(2, 'grep on-server.muster /etc/hosts'), new RegExp(`^${to}\\s`));
  expect(await lab.sh(1, 'cat /var/lib/muster/etcd/etcd.env')).toContain('ETCD_MAX_WALS=7');
  expect(await cluster.running(units)).toEqual(before);
});

test('a worker that no notice has reached joins without a token', async () => {
  expect(await lab.sh(2, `musterctl join ${to}`)).toContain('is a worker already');
  await lab.sh(
    2,
    `systemctl stop musterd; sed -i s/${to}/${from}/ /var/lib/muster/membership.json`,
  );
  expect(await lab.sh(2, `musterctl join ${to}`)).toContain('is a worker again');
  expect(await cluster.running(units)).toEqual(before);
});
