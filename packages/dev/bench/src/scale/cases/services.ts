import { setTimeout as pause } from 'node:timers/promises';
import { selectedFiles } from '@muster/core/files/selection';
import { gzipFileStream } from '@muster/files/stream/pack';
import { waitFor } from '@muster/lab/lab';
import type { Row } from '../../row.ts';
import { program, programBundle } from '../member-parts.ts';
import type { SimulatedCluster } from '../simulated-cluster.ts';
import { launchAll, launchRows } from './launch.ts';

const instances = 10;
/** Each machine counts all addresses for each question. */
const pollEveryMs = 500;

function textOf(service: number): string {
  return `[Service]
ExecStart=/opt/app/program
[X-Fleet]
Ports=auto
Check=/up
Route=app${service}.invalid
Files=app:/opt/app
[X-Files]
Tree=sha256:${programBundle.digest}:/opt/app
`;
}

/** Launches units with a check, a route and files, until each machine knows that all of them are up. */
export async function servicesRows(cluster: SimulatedCluster, count: number): Promise<Row[]> {
  const { api } = cluster.leader;
  await cluster.announceProgram();
  const selection = await api.missingFiles(programBundle);
  const chunks = gzipFileStream(selectedFiles(programBundle, selection), () => [program]);
  await api.putBundle(programBundle, { selection, chunks });
  const units = Array.from({ length: count }, (_, i) => {
    const service = Math.floor(i / instances);
    return { name: `app${service}@${i % instances}.service`, file: textOf(service) };
  });
  // The wait of the API would end at a fetch from a busy server that fails, although agents repeat it.
  const launched = await launchAll(cluster, { units, copies: 1 }, () =>
    waitFor(
      'all machines to know all addresses',
      async () => {
        await pause(pollEveryMs);
        const known = Math.min(...(await cluster.routedCopies()));
        return known === count
          ? { done: true, value: undefined }
          : { done: false, saw: `a machine that knows ${known}` };
      },
      120_000,
    ),
  );
  return launchRows(launched, 'services', `${count} units, ${cluster.machines} machines`);
}
