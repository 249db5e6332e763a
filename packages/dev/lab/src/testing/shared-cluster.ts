import { Cluster } from '../cluster.ts';
import { Lab, longLease, testLabName, waitFor } from '../lab.ts';

const machines = [1, 2];

/** Lists the unit files that were added to a machine, and the services that run or have failed. */
const inventory = `find /etc/systemd/system /run/systemd/system ! -type d | sort
  systemctl list-units --type=service --state=running,failed --plain --no-legend | cut -d' ' -f1`;

/**
 * Gives the tests of a file the cluster of two machines that several files use in turn.
 * scripts/jest/runner.cjs recognises these files by this call, and never runs two of them at once.
 *
 * The tests may restart etcd and musterd, but the file fails unless it leaves the cluster as it has
 * found it. The next file then gets a new cluster. Files in /root are removed for it.
 */
export function useSharedCluster(use: (cluster: Cluster) => void | Promise<void>): void {
  const lab = new Lab(testLabName('all'));
  let handOver: (() => Promise<void>) | undefined;

  beforeAll(async () => {
    // A lab that is up already stays as it is.
    const cluster = await Cluster.up(machines.length, longLease, lab);
    const found = await describeCluster(cluster);
    handOver = () => untilAsFound(cluster, found);
    await use(cluster);
  });

  afterAll(async () => {
    let isKept = false;
    try {
      await handOver?.();
      // Only scripts/test removes the lab at its end.
      isKept = handOver !== undefined && process.env['TEST_LAB_NAME'] !== undefined;
    } finally {
      if (!isKept) await lab.down();
    }
  });
}

async function untilAsFound(cluster: Cluster, found: readonly string[]): Promise<void> {
  await cluster.settled();
  await waitFor(
    'the shared cluster to be as this file has found it',
    async () => {
      const now = await describeCluster(cluster);
      const differences = [
        ...now.filter((line) => !found.includes(line)).map((line) => `\n+ ${line}`),
        ...found.filter((line) => !now.includes(line)).map((line) => `\n- ${line}`),
      ];
      return differences.length === 0
        ? { done: true, value: undefined }
        : { done: false, saw: differences.join('') };
    },
    30_000,
  );
  for (const machine of machines) await cluster.lab.sh(machine, 'rm -rf /root/*');
}

/** Returns one line for each thing that could affect the tests of another file. */
async function describeCluster(cluster: Cluster): Promise<string[]> {
  const api = await cluster.api();
  const lines = [
    `policy ${JSON.stringify((await api.cluster()).policy)}`,
    ...(await api.units()).map(({ name }) => `unit ${name}`),
    ...(await api.states()).map(({ unit }) => `state of ${unit}`),
    ...(await api.machines()).map(({ hostname, metadata, cordon }) =>
      JSON.stringify({ hostname, metadata, cordon }),
    ),
  ];
  for (const machine of machines) {
    const booted = 'systemctl is-system-running --wait >/dev/null';
    const listed = await cluster.lab.sh(machine, `${booted}; ${inventory}`);
    lines.push(...listed.split('\n').map((line) => `machine ${machine}: ${line}`));
  }
  return lines;
}
