// lab: 70 s, busy
// oxlint-disable jest/no-standalone-expect -- The linter does not know the `test` of sequenceIn.
import { Cluster } from '../lab/cluster.ts';
import { Lab, untilText } from '../lab/lab.ts';
import { runAllCommands } from './all-commands.ts';
import type { CommandRun } from './all-commands.ts';
import { ServerLoss } from './server-loss.ts';
import type { Loss } from './server-loss.ts';
import { sequenceIn } from '../lab/testing/sequence.ts';

// Three servers and a worker, installed from the .deb. `npm run bench -- --only lost-server`
// measures the times, and chaos checks their bounds.

jest.setTimeout(300_000);

const lab = new Lab();
const test = sequenceIn(lab);
let loss: ServerLoss;

/**
 * Leaves out harms that depend on how long the election takes: a busy computer can cost units with
 * `OnPartition=stop` their half second of margin, and a split vote may count as an outage.
 */
function brokenPromises({ harms, elections }: Loss): readonly string[] {
  const always = harms.filter((harm) => !/alone-/.test(harm));
  return elections > 1 ? always.filter((harm) => !harm.includes('does not answer')) : always;
}

afterAll(() => lab.down());

test('init and join make the cluster', async () => {
  loss = await ServerLoss.prepare(await Cluster.up(4, { servers: 3 }, lab));
  expect((await lab.etcdctl(1, 'member', 'list')).match(/started.*false/g)).toHaveLength(3);
  await untilText(() => lab.sh(3, 'journalctl -qu musterd -o cat'), /own member of etcd is well/);
});

test('while the leading server is off, all commands work and the others are unharmed', async () => {
  const runs: CommandRun[] = [];
  const found = await loss.round({
    fault: 'power cut',
    victim: 'muster and etcd',
    units: 5,
    meanwhile: async ([server = 1]) =>
      runs.push(...(await runAllCommands(lab, { server, worker: 4 }))),
  });
  expect(runs).toHaveLength(40);
  expect(runs.filter(({ failure }) => failure !== null)).toEqual([]);
  expect(brokenPromises(found)).toEqual([]);
});

test("etcd's leader hangs and continues, and the others are unharmed", async () => {
  const found = await loss.round({ fault: 'hang', victim: 'etcd', units: 5 });
  expect(brokenPromises(found)).toEqual([]);
});
