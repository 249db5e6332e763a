import { mkdirSync, mkdtempSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { Clock } from '@muster/core/runtime/clock';
import type { Files, Sample } from '@muster/lab/samples/sample';
import { openFakeRegistry } from '@muster/registry/fake-registry';
import { MemoryStore } from '@muster/registry/memory/memory-store';
import type { Registry } from '@muster/registry/registry';
import { createKeyBuilder } from '../../../../../registry/src/records/keys.ts';

export const keys = createKeyBuilder('/muster');

/** The machines of a sample stay present for longer than any test. */
const leaseSeconds = 24 * 3600;

/** An etcd in memory with the records of a sample, at their revisions. It has no leader. */
export async function openSampleStore(
  { records, revision }: Sample,
  options: ConstructorParameters<typeof MemoryStore>[0],
): Promise<MemoryStore> {
  const store = new MemoryStore(options);
  const kept = records.filter(({ key }) => key !== keys.leader);
  // A restore ends all leases, so it has to name those that the store will grant next.
  const leases = [...new Set(kept.flatMap(({ lease }) => lease ?? []))];
  const idOf = (lease: string): string => String(leases.indexOf(lease) + 1);
  const stored = kept.map((record) => ({ ...record, lease: record.lease && idOf(record.lease) }));
  store.restore({ keys: stored, history: [], revision });
  for (const lease of leases) {
    const granted = await store.connect('sample').grantLease(leaseSeconds);
    if (granted.lease !== idOf(lease)) throw new Error(`the store granted lease ${granted.lease}`);
  }
  return store;
}

export function serverOf({ machines: [server], name }: Sample): string {
  if (server === undefined) throw new Error(`${name} has no machines`);
  return server.id;
}

export function openServerRegistry(sample: Sample, store: MemoryStore, clock: Clock): Registry {
  return openFakeRegistry(store, { machineId: serverOf(sample), clock });
}

/** Creates a directory with these files, which is removed after the run of jest. */
export function writeToNewDirectory(files: Files): string {
  const run = process.env['TEST_RUN_DIRECTORY'];
  if (run === undefined) throw new Error('scripts/jest/begin-run.cjs has not run');
  const directory = mkdtempSync(join(run, 'sample-'));
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(directory, name)), { recursive: true });
    writeFileSync(join(directory, name), text);
  }
  return directory;
}
