// needs: lab deb root:bare-trixie
// oxlint-disable jest/no-standalone-expect -- The linter does not know the `test` of sequenceIn.
import { Cluster, sleeper } from '@muster/lab/cluster';
import { Lab, untilText } from '@muster/lab/lab';
import { sequenceIn } from '@muster/lab/testing/sequence';

// The etcd of a running cluster gets new settings, which takes too long for each commit.

jest.setTimeout(300_000);

const servers = [1, 2, 3];
const names = servers.map((server) => `alone-${server}.service`);
const lab = new Lab();
const test = sequenceIn(lab);
let cluster: Cluster;

const environment = `tr '\\0' '\\n' </proc/$(systemctl show -P MainPID muster-etcd)/environ`;
const large = /(?=.*^ETCD_LISTEN_CLIENT_HTTP_URLS=unix:)(?=.*^GOGC=200$)/ms;

/** Waits until the running etcd of each server has these variables, and expects no unit to restart. */
async function expectInTurns(variables: RegExp, act: () => Promise<unknown>): Promise<void> {
  const before = await cluster.running(names);
  expect(before).toHaveLength(names.length);
  await act();
  for (const server of servers) await untilText(() => lab.sh(server, environment), variables);
  await untilText(() => lab.sh(1, 'musterctl servers maintain'), /No (more )?maintenance is due/);
  await cluster.settled();
  expect(await cluster.running(names)).toEqual(before);
}

afterAll(() => lab.down());

test('etcd=large reaches all members, and no unit restarts', async () => {
  cluster = await Cluster.up(3, { servers: 3 }, lab);
  await cluster.launch(
    names.map((name, i) => sleeper(name, `MachineID=${cluster.at(i + 1).id}\nOnPartition=stop`)),
  );
  expect(await lab.sh(1, environment)).toMatch(/^ETCD_ELECTION_TIMEOUT=600$/m);
  await expectInTurns(large, async () => {
    expect(await lab.sh(1, 'musterctl cluster set etcd=large')).toMatch(
      /etcd=large \(set by .*\n.*one at a time/,
    );
  });
});

test('the etcd of a recovered server, and of one that joins it, starts with etcd=large', async () => {
  await Promise.all([lab.kill(2), lab.kill(3)]);
  await untilText(() => lab.sh(1, 'musterctl servers'), /1 answer/);
  await lab.sh(1, 'musterctl recover --yes');
  // No server gets a turn before `accept`, so these settings are those of the first start.
  expect(await lab.sh(1, environment)).toMatch(large);
  await lab.sh(1, 'musterctl accept --yes');
  await lab.boot(2);
  await untilText(() => lab.sh(2, 'ls /var/lib/muster/etcd'), /stepped-down/);
  await lab.sh(2, `musterctl join --yes ${cluster.at(1).address}`);
  expect(await lab.sh(2, environment)).toMatch(large);
  expect(await lab.sh(2, 'journalctl -qb -u musterd -o cat')).not.toContain('maintaining the etcd');
});
