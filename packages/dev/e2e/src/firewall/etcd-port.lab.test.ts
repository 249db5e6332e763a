// lab: 300 s
// needs: root:podman deb
// suite: nightly
// oxlint-disable jest/no-standalone-expect -- The linter does not know the `test` of sequenceIn.
import { Cluster, sleeper } from '@muster/lab/cluster';
import type { Running } from '@muster/lab/cluster';
import { portsOpenToOutsider } from '@muster/lab/fixtures/outsider';
import { Lab, untilText } from '@muster/lab/lab';
import { sequenceIn } from '@muster/lab/testing/sequence';

// Three servers and a worker with default leases.

jest.setTimeout(900_000);

const lab = new Lab();
const test = sequenceIn(lab);
const servers = [1, 2, 3];
const worker = 4;
const units = ['a', 'b', 'c', 'd'].map((name) => `${name}.service`);
let cluster: Cluster;
let before: readonly Running[];

const admin = (command: string): Promise<string> => lab.sh(1, `musterctl ${command} 2>&1`);
const addressEndingIn = (last: number): string => cluster.at(1).address.replace(/\d+$/, `${last}`);
const rulesOf = (server: number) => lab.sh(server, 'nft list table inet muster-firewall-owned');
const workerStatus = () => lab.sh(worker, 'systemctl show -P StatusText musterd');

async function etcdPortsOpen(addresses = servers.map((each) => cluster.at(each).address)) {
  const open = addresses.map((address) => portsOpenToOutsider(lab, address, [7451, 7452]));
  return (await Promise.all(open)).flat();
}

/** A unit that starts on the worker shows that it reaches etcd, and has looked at its units. */
async function expectNoRestart(): Promise<void> {
  await cluster.launch([sleeper('probe.service', `MachineID=${cluster.at(worker).id}`)]);
  await cluster.destroy(['probe.service']);
  expect(await cluster.running(units)).toEqual(before);
}

/** The address is on the loopback interface, so that the worker does not report it as its own. */
function putBehindNat(address: string): Promise<string> {
  const chain = 'chain out { type nat hook postrouting priority 100; oif eth0 snat to';
  return lab.sh(
    worker,
    `set -e; ip address flush dev lo scope global; ip address add ${address}/32 dev lo
    nft 'add table ip outside; flush table ip outside; table ip outside { ${chain} ${address}; }; }'`,
  );
}

afterAll(() => lab.down());

test('the port is closed in a running cluster, and no unit restarts', async () => {
  cluster = await Cluster.up(4, { servers: 3, system: 'podman' }, lab);
  await admin('cluster set firewall-etcd=open');
  await cluster.launch(units.map((name) => sleeper(name)));
  before = await cluster.running(units);

  expect(await etcdPortsOpen()).toEqual([7451, 7451, 7451]);
  expect(await admin('cluster checklist')).toContain('musterctl cluster set firewall-etcd=closed');

  await admin('cluster set firewall-etcd=closed');
  expect(await etcdPortsOpen()).toEqual([]);
  await expectNoRestart();
});

test('a worker leaves, and joins again', async () => {
  await lab.sh(worker, 'musterctl leave --yes');
  await cluster.wait(units, { until: 'launched' });
  const { address } = cluster.at(worker);
  for (const server of servers)
    await untilText(async () => `${(await rulesOf(server)).includes(address)}`, 'false');
  before = await cluster.running(units);
  await lab.sh(worker, /musterctl join .*/.exec(await admin('token create worker'))?.[0] ?? '');
  await cluster.settled();
  await expectNoRestart();

  // The new unit may run anywhere, so it would move if the worker's lease ran out.
  units.push('e.service');
  await cluster.launch([sleeper('e.service')]);
  before = await cluster.running(units);
  expect(before).toContainEqual(expect.objectContaining({ unit: 'e.service', machine: worker }));
});

test('a worker gets a new address, and the old one loses its access', async () => {
  await lab.changeAddress(worker, addressEndingIn(74));
  for (const server of servers) {
    const hasOld = async () => `${(await rulesOf(server)).includes(cluster.at(worker).address)}`;
    await untilText(hasOld, 'false');
  }
  await expectNoRestart();
});

test('a worker behind NAT reaches only that port, on all servers, also when NAT changes', async () => {
  await lab.sh(worker, 'systemctl stop musterd');
  await putBehindNat(addressEndingIn(84));
  await lab.sh(worker, 'systemctl start musterd');
  const untilAdmitted = async (address: string): Promise<void> => {
    const rule = new RegExp(`saddr ${address} tcp dport 7451 accept`);
    for (const server of servers) await untilText(() => rulesOf(server), rule);
  };
  await untilAdmitted(addressEndingIn(84));
  await expectNoRestart();
  const connect = (port: number) =>
    lab.try(worker, `timeout 3 bash -c '</dev/tcp/${cluster.at(1).address}/${port}'`);
  expect(await connect(7452)).toMatchObject({ status: 124 });

  await putBehindNat(addressEndingIn(85));
  await untilAdmitted(addressEndingIn(85));
  expect(await rulesOf(1)).not.toContain(addressEndingIn(84));
  await expectNoRestart();
});

test('all machines boot at once, and the worker has an address that no server knows', async () => {
  const all = [...servers, worker];
  await lab.sh(3, 'systemctl disable musterd');
  await Promise.all(all.map((machine) => lab.kill(machine)));
  await Promise.all(all.map((machine) => lab.boot(machine)));
  await untilText(() => lab.sh(3, 'systemctl is-active muster-etcd'), 'active');
  expect(await lab.sh(3, 'nft list table inet muster-firewall')).toContain('{ 7451, 7452 } drop');
  await lab.sh(3, 'systemctl enable --now musterd');
  await cluster.settled();
  await untilText(async () => `${(await cluster.running(units)).length}`, `${units.length}`);
  await cluster.wait(units, { until: 'launched' });
  expect(await etcdPortsOpen()).toEqual([]);
});

test('set-address moves a server', async () => {
  // A server without its address loses its lease, so units that can move would do that.
  await cluster.destroy(units);
  const pinned = (name: string, i: number) =>
    sleeper(name, `MachineID=${cluster.at((i % 4) + 1).id}`);
  await cluster.launch(units.map(pinned));
  before = await cluster.running(units);
  await lab.changeAddress(3, addressEndingIn(73));
  await lab.sh(3, 'musterctl set-address --yes');
  await untilText(() => admin('servers'), /3 servers vote, 3 answer/);
  await expectNoRestart();
  expect(await etcdPortsOpen([addressEndingIn(73)])).toEqual([]);
});

test('a worker that is locked out says why, hears of its revocation, and can leave', async () => {
  const drop = 'chain out { type filter hook output priority 0; tcp dport 7450 drop; }';
  await lab.sh(worker, `nft 'table ip provider { ${drop}; }'`);
  await lab.changeAddress(worker, addressEndingIn(94));
  await untilText(workerStatus, /port 7451 admits a new address only through port 7450/);

  const { id } = cluster.at(worker);
  await untilText(() => admin(`machine forget --yes ${id}`), /./);
  await lab.sh(worker, 'nft delete table ip provider');
  await untilText(workerStatus, /revoked or removed this machine/);
  expect(await rulesOf(1)).not.toContain(addressEndingIn(94));
  expect(await lab.sh(worker, 'musterctl leave --yes')).toContain('has left the cluster');
});
