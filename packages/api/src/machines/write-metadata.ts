import { InvalidInputError } from '@muster/core';
import type { ClusterSnapshot, Revision } from '@muster/core';
import { patchMetadata } from '@muster/protocol/schemas/metadata';
import { HttpError } from '../http/http-error.ts';
import type { Writer } from '../http/context.ts';

export interface WrittenMetadata {
  /** All metadata that operators have set. null hides a key of the machine's own configuration. */
  readonly metadata: Readonly<Record<string, string | null>>;
  /** false: no machine with this id is present. The metadata applies as soon as it registers. */
  readonly isPresent: boolean;
  readonly revision: Revision;
}

/** How often to try again when another client has changed the settings in the meantime. */
const maxAttempts = 5;
/**
 * Size as JSON. One etcd record has all metadata of a machine, and etcd accepts at most 1.5 MiB.
 */
const maxMetadataBytes = 256 * 1024;

/**
 * Applies a patch to the metadata that operators have set for a machine.
 * @throws {InvalidInputError} when the result is too large to be stored
 */
export function metadataAfter(
  { machines, settings }: ClusterSnapshot,
  id: string,
  patch: ReadonlyMap<string, string | null>,
): WrittenMetadata['metadata'] {
  const metadata = patchMetadata(machines.get(id) ?? null, settings.get(id), patch);
  const bytes = Buffer.byteLength(JSON.stringify(metadata));
  if (bytes <= maxMetadataBytes) return metadata;
  throw new InvalidInputError(
    `the metadata set for machine ${id} would take ${bytes} bytes, more than the ${maxMetadataBytes} that are kept`,
  );
}

/**
 * Changes the metadata that operators have set for a machine, all keys in one write.
 * @throws {InvalidInputError} when the result is too large to be stored
 * @throws {HttpError} 409 when other clients keep changing it; nothing was written then
 */
export async function writeMetadata(
  { units, clock, origin, signal }: Writer,
  id: string,
  patch: ReadonlyMap<string, string | null>,
): Promise<WrittenMetadata> {
  const view = await units.cluster();
  for (let attempt = 1; attempt <= maxAttempts; attempt += 1) {
    const snapshot = view.snapshot();
    const settings = snapshot.settings.get(id);
    const metadata = metadataAfter(snapshot, id, patch);
    const written = await units.writeSettings(
      { ...settings, machine: id, metadata, origin },
      settings?.modRevision ?? 0,
    );
    if (written.type === 'written') {
      return { metadata, isPresent: snapshot.machines.has(id), revision: written.revision };
    }
    // The snapshot does not contain the other client's change yet.
    await clock.sleep(100, signal);
  }
  throw new HttpError(
    409,
    'conflict',
    `the settings of ${id} are being changed by others, try again`,
  );
}
