// lab: 90 s
// needs: root:bare-trixie deb
import { Cluster } from '@muster/lab/cluster';
import { Lab, untilText } from '@muster/lab/lab';

// A stream from etcd's leader to a lost server can fill up during its removal, and stall etcd.

jest.setTimeout(300_000);

let lab: Lab;

beforeEach(() => {
  lab = new Lab();
});

afterEach(() => lab.down());

/** Cuts the power of the third server, and returns the leader's journal up to its removal. */
async function loseAndForget(): Promise<string> {
  const { name } = await lab.machine(3);
  await lab.kill(3);
  const since = await lab.sh(1, 'date +@%s.%6N');
  const present = 'musterctl list-machines --state present --no-legend | wc -l';
  await untilText(() => lab.sh(1, present), '2');
  await lab.sh(1, `musterctl machine forget --yes ${name}`);
  const journal = `journalctl -q -u musterd -u muster-etcd -o cat --since ${since}`;
  return untilText(() => lab.sh(1, journal), /"change":"remove"/);
}

test('the streams to a lost server are killed before its removal [nightly]', async () => {
  const cluster = await Cluster.up(3, { servers: 3, system: 'host', netAdmin: true }, lab);
  const streams = `ss -Htn dst ${cluster.at(3).address} sport = :7452`;
  expect(await lab.sh(1, streams)).toContain('ESTAB');
  expect(await loseAndForget()).not.toContain('leadership ended');
  // A stream that etcd has closed itself would linger in FIN-WAIT-1.
  expect(await lab.sh(1, streams)).toBe('');
});

test('without ss, they are filled until etcd gives them up [nightly]', async () => {
  await Cluster.up(3, { servers: 3 }, lab);
  const journal = await loseAndForget();
  expect(journal.match(/lost TCP streaming connection.*stream-writer-type/g)?.length).toBe(2);
  expect(journal).not.toContain('leadership ended');
});
