// oxlint-disable jest/no-standalone-expect -- The linter does not know the `test` of sequenceIn.
import { Cluster, sleeper } from '@muster/lab/cluster';
import { Lab, untilText } from '@muster/lab/lab';
import { sequenceIn } from '@muster/lab/testing/sequence';

jest.setTimeout(300_000);

const lab = new Lab();
const test = sequenceIn(lab);

afterAll(() => lab.down());

test("a lost server is forgotten while etcd's write to it is blocked, and no unit stops", async () => {
  const cluster = await Cluster.up(3, { servers: 3 }, lab);
  const { name, address } = cluster.at(3);
  await cluster.launch([
    sleeper('alone.service', `OnPartition=stop\nMachineID=${cluster.at(2).id}`),
  ]);
  const before = await cluster.running(['alone.service']);
  // The kernel may have enlarged the stream's buffer, so that the writes below would fit into it.
  const network = `--net=/proc/${(await lab.machine(1)).pid}/ns/net`;
  await lab.net('nsenter', network, 'sysctl', '--write', 'net.ipv4.tcp_notsent_lowat=65536');
  await lab.kill(3);
  await untilText(() => lab.sh(1, `musterctl machine forget --yes ${name}`), /is removed/);
  // The removal of the member comes next. These writes fill the buffer of the stream to it.
  await untilText(
    () => lab.sh(1, `grep -cF ${address} /var/lib/muster/membership.json; true`),
    '0',
  );
  for (const key of ['/a', '/b']) await lab.etcdctl(1, 'put', key, 'x'.repeat(120_000));
  await untilText(() => lab.sh(1, 'musterctl servers'), /2 servers vote/);
  expect(await cluster.running(['alone.service'])).toEqual(before);
  const journal = await lab.sh(1, 'journalctl -q -u musterd -u muster-etcd -o cat');
  expect(journal.match(/failed to write .* i\/o timeout/)).not.toBeNull();
  expect(journal.match(/leadership ended/)).toBeNull();
});
