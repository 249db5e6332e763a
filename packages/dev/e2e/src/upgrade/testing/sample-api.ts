import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { createApiServer } from '@muster/api/server';
import type { BundleStore } from '@muster/core/interfaces/bundle-store';
import type { UnitInspector } from '@muster/core/interfaces/inspector';
import type { Clock } from '@muster/core/runtime/clock';
import type { Sample } from '@muster/lab/samples/sample';
import { eventKey } from '@muster/registry/store/store';
import { restoreBundles, unpackBackup } from '../../../../../cluster-backup/src/unpack.ts';
import { openBundleStore } from '../../../../../files/src/store/bundle-store.ts';
import { builtPrograms } from '../../../../../musterctl/cli/src/testing/built-programs.ts';
import { silentLog } from '../../../../../registry/src/fake-registry.ts';
import { realClock } from '../../../../../registry/src/store/real-clock.ts';
import { createExplainer } from '../../../../../scheduler/src/explain/explainer.ts';
import {
  openSampleStore,
  openServerRegistry,
  serverOf,
  writeToNewDirectory,
} from './sample-store.ts';

/** The build happens while the test file loads, where no time limit applies. */
const program = join(builtPrograms(), 'musterctl.cjs');

const inspector: UnitInspector = {
  status: async () => '',
  use: async () => [],
  journal: async function* () {},
};

/** The API of this checkout, over the records and uploaded files of a sample. */
export interface SampleApi {
  /** The keys that have been written or removed since the sample was opened. */
  readonly written: readonly string[];
  /** Runs the musterctl of this checkout. */
  musterctl(...args: string[]): Promise<{ status: number; out: string; err: string }>;
  close(): Promise<void>;
}

export async function serveSample(sample: Sample): Promise<SampleApi> {
  const clock = clockFrom(sample.recordedAt);
  const written: string[] = [];
  const store = await openSampleStore(sample, {
    clock,
    onCommit: (events) => written.push(...events.map(eventKey)),
  });
  const registry = openServerRegistry(sample, store, clock);
  const bundles = await openSampleBundles(sample);
  const server = createApiServer({
    units: registry.units,
    explainer: createExplainer(),
    inspector,
    bundles,
    self: { machineId: serverOf(sample), hostname: 'sample-1', version: '1.2.3' },
    clock,
    log: silentLog(),
  });
  const home = writeToNewDirectory({});
  const endpoint = `unix:${join(home, 'api.sock')}`;
  await server.listen([endpoint]);
  const env = { PATH: process.env['PATH'], HOME: home, MUSTER_ENDPOINT: endpoint };
  return {
    written,
    musterctl: (...args) =>
      new Promise((resolve, reject) => {
        execFile(process.execPath, [program, ...args], { cwd: home, env }, (error, out, err) => {
          if (error === null) resolve({ status: 0, out, err });
          else if (typeof error.code === 'number') resolve({ status: error.code, out, err });
          else reject(error);
        });
      }),
    close: async () => {
      await server.close();
      await bundles.close();
      await registry.close();
    },
  };
}

/** Returns a clock that runs in real time, and begins at `epoch`. */
function clockFrom(epoch: number): Clock {
  const clock = realClock();
  const began = clock.monotonic();
  return { ...clock, now: () => epoch + Math.floor(clock.monotonic() - began) };
}

/** Only the backup of a sample has the files that were uploaded. */
async function openSampleBundles({ backup }: Sample): Promise<BundleStore> {
  const directory = writeToNewDirectory({});
  const store = openBundleStore({ directory, reserveBytes: () => 0, log: silentLog() });
  if (backup === null) return store;
  const options = { directory: writeToNewDirectory({}), path: backup, identities: [] };
  await restoreBundles(await unpackBackup(options), store);
  return store;
}
