import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { Revision } from '@muster/core/model/unit';
import { InvalidInputError } from '@muster/core/runtime/errors';
import { patchMetadata } from '@muster/protocol/schemas/metadata';
import type { WriteContext } from '../common/context.ts';
import { retryWithSnapshot } from '../common/retry.ts';

export interface MetadataWriteResult {
  /** All metadata that operators have set. null hides a key of the machine's own configuration. */
  readonly metadata: Readonly<Record<string, string | null>>;
  /** False if no machine with this id is present. The metadata applies as soon as one registers. */
  readonly isPresent: boolean;
  readonly revision: Revision;
}

/** The limit for a machine's metadata as JSON. It is one record, and etcd allows 1.5 MiB. */
const maxMetadataBytes = 256 * 1024;

/**
 * Applies a patch to the metadata that operators have set for a machine.
 * @throws {InvalidInputError} when the result is too large to be stored
 */
export function metadataAfterPatch(
  { machines, settings }: ClusterSnapshot,
  id: string,
  patch: ReadonlyMap<string, string | null>,
): MetadataWriteResult['metadata'] {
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
 * @throws {RequestError} when other clients keep changing it; nothing was written then
 */
export async function writeMetadata(
  writer: WriteContext,
  id: string,
  patch: ReadonlyMap<string, string | null>,
): Promise<MetadataWriteResult> {
  const { units, origin } = writer;
  const message = `the settings of ${id} are being changed by others, try again`;
  return retryWithSnapshot(writer, message, async (snapshot) => {
    const settings = snapshot.settings.get(id);
    const metadata = metadataAfterPatch(snapshot, id, patch);
    const written = await units.writeSettings(
      { ...settings, machine: id, metadata, origin },
      settings?.modRevision ?? 0,
    );
    if (written.type !== 'written') return null;
    return { metadata, isPresent: snapshot.machines.has(id), revision: written.revision };
  });
}
