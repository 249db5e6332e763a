import type { ControlContext } from '../common/context.ts';
import { RequestError } from '../common/errors.ts';

/** A sync repeats a refused upload often, and the client waits only so long for the response. */
const limits = { maxAgeMs: 600_000, waitMs: 3000 };

/** Adds the largest part of the disk, and the remedy, to an upload's error about a full disk. */
export async function rethrowWithDiskUsage(
  { disk, self }: Pick<ControlContext, 'disk' | 'self'>,
  error: unknown,
): Promise<never> {
  const isFull = error instanceof RequestError && error.code === 'files-no-space';
  if (!isFull || disk === undefined) throw error;
  const sentences = [
    `${error.message}.`,
    (await disk.describeLargestPart(limits)) ?? [],
    `To see what uses the disk, and what can go: musterctl disk ${self.hostname}`,
  ];
  throw new RequestError(error.code, sentences.flat().join(' '), { cause: error.cause });
}
