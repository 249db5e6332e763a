// Each saved unit has a text of its own, and is not launched. Times are those of the whole command.
// The baselines are `etcdctl snapshot save` with `gzip -1`, and `gunzip` with `etcdutl snapshot
// restore`. The latter starts no etcd, whereas `musterctl restore` starts etcd twice, and musterd.
// The growth of musterd during a backup is measured on a new server.

import { randomBytes } from 'node:crypto';
import { Cluster } from '@muster/lab/cluster';
import { untilText } from '@muster/lab/lab';
import type { Lab } from '@muster/lab/lab';
import { lookAt } from './files/file-rows.ts';
import { writeImage } from './files/folders.ts';
import { Workbench } from './files/workbench.ts';
import { step } from './progress.ts';
import { seconds } from './row.ts';
import type { AddRows, Row } from './row.ts';

interface Timing {
  readonly units: number;
  readonly ms: number;
  readonly floorMs: number;
}

const sizes = [5000, 20_000] as const;
const unitsAtOnce = 1000;
const large = { databaseMb: 200, filesMb: 300 };
/** The public key of the key of age whose bytes are all 0x42. */
const recipient = 'age1zvkyg2lqzraa2lnjvqej32nkuu0ues2s82hzrye869xeexvn73equnujwj';

/** Measures backups and restores on one server with the .deb. */
export async function backupRows(lab: Lab, add: AddRows): Promise<void> {
  await timeRows(await bootServer(lab), add);
  await lab.down();
  await memoryRows(await bootServer(lab), add);
}

/** The first automatic backup would disturb a measurement. */
async function bootServer(lab: Lab): Promise<Cluster> {
  const cluster = await Cluster.up(1, { servers: 1 }, lab);
  await untilText(() => lab.sh(1, 'ls /var/lib/muster/backups; true'), /\.backup$/);
  return cluster;
}

async function timeRows(cluster: Cluster, add: AddRows): Promise<void> {
  const { lab } = cluster;
  const root = await rootOf(lab);
  const backups: Timing[] = [];
  for (const units of sizes) {
    step(`storing ${units} units, and saving them`);
    await storeUnits(cluster, backups.at(-1)?.units ?? 0, units);
    const floorMs = await timed(async () => {
      await lab.etcdctl(1, 'snapshot', 'save', `${root}/root/${units}.db`);
      await lab.sh(1, `gzip -1 /root/${units}.db && sync /root/${units}.db.gz`);
    });
    const ms = await timed(() => lab.sh(1, `musterctl backup /root/${units}.backup`));
    backups.push({ units, ms, floorMs });
  }
  add(...rowsOf('backup', 'etcdctl snapshot save, gzip -1', backups));
  const restores: Timing[] = [];
  for (const units of sizes) {
    step(`restoring ${units} units`);
    const floor = `gunzip ${units}.db.gz && /usr/lib/muster/etcdutl snapshot restore ${units}.db --data-dir ${units}`;
    const floorMs = await timed(() => lab.sh(1, `cd /root && ${floor}`));
    const ms = await timed(() =>
      lab.sh(1, `musterctl restore --force --yes /root/${units}.backup`),
    );
    const restored = await lab.sh(1, 'musterctl list-unit-files --no-legend | wc -l');
    if (Number(restored) !== units) throw new Error(`${restored} of ${units} units are restored`);
    restores.push({ units, ms, floorMs });
  }
  add(...rowsOf('restore until musterd answers', 'gunzip, etcdutl snapshot restore', restores));
}

/** Each unit has a text of its own. They are not launched, because one machine cannot run them. */
async function storeUnits(cluster: Cluster, from: number, to: number): Promise<void> {
  const api = await cluster.api();
  for (let first = from; first < to; first += unitsAtOnce) {
    const units = Array.from({ length: unitsAtOnce }, (_, i) => ({
      name: `bench-${first + i}.service`,
      file: `[Service]\nEnvironment=TOKEN=${randomBytes(64).toString('hex')}\nExecStart=/bin/sleep infinity\n`,
      desiredState: 'inactive' as const,
    }));
    await api.writeUnits(units);
  }
}

function rowsOf(what: string, floor: string, timings: readonly Timing[]): Row[] {
  return timings.map(({ units, ms, floorMs }) => ({
    what: `${what}, ${units} units`,
    measured: seconds(ms),
    floor: `${seconds(floorMs)} (${floor})`,
    ratio: ms / floorMs,
  }));
}

async function memoryRows(cluster: Cluster, add: AddRows): Promise<void> {
  const { lab } = cluster;
  add(await memoryRow(cluster, 'an empty cluster', ''));
  step(`adding ${large.databaseMb} MB to etcd, and ${large.filesMb} MB of files`);
  // Each transaction adds 1 MB, outside of the keys that musterd watches.
  const puts = `for j in 1 2 3 4 5 6 7 8; do echo "put /bench/$i/$j $(head -c 96000 /dev/urandom | base64 -w0)"; done`;
  const tls = `${await rootOf(lab)}/var/lib/muster/tls`;
  const etcdctl = `etcdctl --endpoints=https://${cluster.at(1).address}:7451 --cacert ${tls}/etcd-ca.pem --cert ${tls}/etcd-cert.pem --key ${tls}/key.pem`;
  const txn = `(echo; ${puts}; echo; echo) | ${etcdctl} txn >/dev/null`;
  await lab.net('sh', '-ec', `for i in $(seq ${large.databaseMb}); do ${txn}; done`);
  const bench = new Workbench(cluster);
  try {
    writeImage(`${bench.dist}/image`, large.filesMb);
    await bench.musterctl('apply', '--yes');
  } finally {
    bench.remove();
  }
  // The upload has made musterd grow, and a backup could use that memory unnoticed.
  await lab.sh(1, 'systemctl restart musterd');
  await cluster.settled();
  const what = `${large.databaseMb} MB in etcd and ${large.filesMb} MB of files`;
  add(await memoryRow(cluster, `${what}, encrypted`, `--recipient ${recipient}`));
}

async function memoryRow(cluster: Cluster, what: string, options: string): Promise<Row> {
  // Writing 5 makes the kernel forget the largest resident size so far.
  const before = await lookAt(cluster, 1, 'echo 5 >clear_refs');
  const command = `musterctl backup --force ${options} /var/lib/muster/bench.backup`;
  const ms = await timed(() => cluster.lab.sh(1, command));
  const after = await lookAt(cluster, 1, ':');
  if (after.pid !== before.pid) throw new Error('musterd has restarted during the backup');
  const [growth, lost] = [after.peakMb - before.peakMb, after.lost - before.lost];
  return {
    what: `backup of ${what}, in ${seconds(ms)}: growth of musterd`,
    measured: `${growth.toFixed(0)} MiB (from ${before.peakMb.toFixed(0)} MiB), ${lost} leases lost`,
    floor: null,
    ratio: null,
    hasFailed: lost !== 0,
  };
}

/** Returns the path of the machine's root directory on this system. */
async function rootOf(lab: Lab): Promise<string> {
  return `/proc/${(await lab.machine(1)).pid}/root`;
}

async function timed(work: () => Promise<unknown>): Promise<number> {
  const began = performance.now();
  await work();
  return performance.now() - began;
}
