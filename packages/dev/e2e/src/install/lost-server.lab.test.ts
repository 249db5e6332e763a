// lab: 100 s, busy
// needs: root:bare-trixie deb
// oxlint-disable jest/no-standalone-expect -- The linter does not know the `test` of sequenceIn.
import { Cluster } from '@muster/lab/cluster';
import { runAllCommands } from '@muster/lab/fixtures/all-commands';
import type { CommandRun } from '@muster/lab/fixtures/all-commands';
import { putFiles } from '@muster/lab/fixtures/podman-cluster';
import { ServerLoss } from '@muster/lab/fixtures/server-loss';
import type { Loss } from '@muster/lab/fixtures/server-loss';
import { Lab, untilText } from '@muster/lab/lab';
import { fetchMetrics } from '@muster/lab/prometheus';
import { sequenceIn } from '@muster/lab/testing/sequence';

// Three servers and a worker, installed from the .deb. `npm run bench -- --only lost-server`
// measures the times, and chaos checks their bounds.

jest.setTimeout(300_000);

const lab = new Lab();
const test = sequenceIn(lab);
const worker = 4;
let loss: ServerLoss;

/**
 * Leaves out harms that depend on how long the election takes: a busy computer can cost units with
 * `OnPartition=stop` their half second of margin, and a split vote may count as an outage.
 */
function brokenPromises({ harms, elections }: Loss): readonly string[] {
  const always = harms.filter((harm) => !/alone-/.test(harm));
  return elections > 1 ? always.filter((harm) => !harm.includes('does not answer')) : always;
}

/** Returns all that musterctl prints, whatever its exit status. */
async function said(machine: number, command: string): Promise<string> {
  const { stdout, stderr } = await lab.try(machine, `musterctl ${command}`);
  return stdout + stderr;
}

async function expectShownAsDown(lost: number, server: number, other: number): Promise<void> {
  const { name, address } = await lab.machine(lost);
  for (const machine of [server, worker]) {
    const row = new RegExp(`^${name} +${address} +yes +down .*`, 'm');
    const list = await said(machine, 'servers');
    expect(list).toMatch(row);
    expect(list).toContain('3 servers vote, 2 answer, no more may fail.');
    await untilText(
      () => said(machine, 'status'),
      new RegExp(`2 answer.*What is wrong.* ${name} is (down|unreachable)`, 's'),
    );
  }
  const metrics = await fetchMetrics(await lab.socket(server));
  expect(metrics.get(`muster_server_member_up{address="${address}"}`)).toBe(0);
  expect(metrics.get('muster_server_voters_spare')).toBe(0);
  const reboot = `reboot --dry-run ${(await lab.machine(other)).name}`;
  expect(await said(server, reboot)).toContain('of etcd does not answer');
}

afterAll(() => lab.down());

test('init and join make the cluster', async () => {
  loss = await ServerLoss.prepare(await Cluster.up(4, { servers: 3 }, lab));
  expect((await lab.etcdctl(1, 'member', 'list')).match(/started.*false/g)).toHaveLength(3);
  await untilText(() => lab.sh(3, 'journalctl -qu musterd -o cat'), /own member of etcd is well/);
  await untilText(
    () => said(worker, 'servers'),
    /(yes +3\.5\S+ +\d\S+ +\S+\/2G .*\n.*){3}1 may fail/,
  );
});

test('while the leading server is off, all commands work and the others are unharmed', async () => {
  const runs: CommandRun[] = [];
  const found = await loss.round({
    fault: 'power cut',
    victim: 'muster and etcd',
    units: 5,
    meanwhile: async ([server = 1, other = 2]) => {
      runs.push(...(await runAllCommands(lab, { server, worker })));
      await expectShownAsDown(1 + 2 + 3 - server - other, server, other);
    },
  });
  expect(runs).toHaveLength(40);
  expect(runs.filter(({ failure }) => failure !== null)).toEqual([]);
  expect(brokenPromises(found)).toEqual([]);
});

test("etcd's leader hangs and continues, and the others are unharmed [nightly]", async () => {
  const found = await loss.round({ fault: 'hang', victim: 'etcd', units: 5 });
  expect(brokenPromises(found)).toEqual([]);
});

test('a lost majority and its return are sent to the webhook, and a login still reads journals [nightly]', async () => {
  const [first, last] = await Promise.all([lab.machine(1), lab.machine(worker)]);
  const asKim = (command: string): Promise<string> =>
    lab.sh(worker, `HOME=/root/kim ${command} 2>&1; true`);
  const invitation = await lab.sh(1, 'musterctl token create admin kim');
  await asKim(/musterctl login .*/.exec(invitation)?.[0] ?? 'false');
  await putFiles(lab, worker, {
    '/root/receive': String.raw`printf 'HTTP/1.0 204 OK\r\n\r\n'; cat >>/root/told`,
  });
  await lab.sh(worker, 'systemd-run systemd-socket-activate -a --inetd -l 8099 sh /root/receive');
  await lab.sh(
    1,
    `echo http://${last.address}:8099/ >/root/url
    musterctl notify set --webhook /root/url --format text --after 0`,
  );
  for (const server of [1, 2, 3])
    await untilText(() => lab.sh(server, 'cat /var/lib/muster/alerts.json'), /:8099/);
  await lab.sh(
    2,
    String.raw`printf '[Service]\nExecStart=/bin/sleep infinity\n[X-Fleet]\nMachineID=%s\n' $(cat /etc/machine-id) >/root/left.service
    musterctl start /root/left.service`,
  );
  await Promise.all([2, 3].map((server) => lab.sh(server, 'systemctl stop muster-etcd')));

  const musterctl = `musterctl --cluster ${first.name} --endpoint https://${first.address}:7450`;
  await untilText(() => asKim(`${musterctl} servers`), /etcd has no majority/);
  for (const { name } of [first, last])
    expect(await asKim(`${musterctl} journal --machine ${name} musterd`)).toContain(` ${name} `);
  expect(await asKim(`${musterctl} journal idle`)).toMatch(/^error: etcd has no majority/);

  const told = (): Promise<string> => lab.sh(worker, 'grep -o "^[BE].*no majority" /root/told');
  await untilText(told, /Began/);

  // The restart leaves a musterd that has had no request, and has never read etcd.
  await Promise.all([2, 3].map((server) => lab.sh(server, 'systemctl kill -s STOP musterd')));
  await lab.sh(1, 'systemctl restart musterd');
  const { name: lost } = await lab.machine(2);
  expect(await said(1, 'status')).toMatch(
    new RegExp(`Unreachable: .*${lost}.*units are down: .*left\\.service.*musterctl recover`, 's'),
  );
  for (const command of ['list-units', 'explain left'])
    expect(await said(1, command)).toMatch(/left\.service.*this is what was known at/s);
  await Promise.all([2, 3].map((server) => lab.sh(server, 'systemctl kill -s CONT musterd')));

  await Promise.all([2, 3].map((server) => lab.sh(server, 'systemctl start muster-etcd')));
  await untilText(told, 'Began: etcd has no majority\nEnded: etcd has no majority');
});

test('after a boot without a majority, a reader still sees the servers [nightly]', async () => {
  const first = await lab.machine(1);
  const invitation = await lab.sh(1, 'musterctl token create reader board');
  await lab.sh(worker, /musterctl login .*/.exec(invitation)?.[0] ?? 'false');
  await lab.sh(2, 'systemctl stop muster-etcd');
  await Promise.all([lab.kill(1), lab.kill(3)]);
  await lab.boot(1);
  const login = `--cluster ${first.name} --endpoint https://${first.address}:7450`;
  const list = await untilText(
    () => said(worker, `${login} servers`),
    /1 answers, etcd has no majority/,
  );
  // The version of the second server's musterd comes from that machine itself.
  expect(list).toMatch(new RegExp(`^${(await lab.machine(2)).name} .* down +\\d`, 'm'));
  expect(await said(1, 'status')).toMatch(
    /keep running.*etcd has no majority.*musterctl recover.*"musterctl servers"/s,
  );
});
