import type { ApiClient } from '@muster/client';
import type { UnitBody } from '@muster/protocol';
import { expandRanges } from '../args/expand-ranges.ts';
import { isPattern, unitNameOf } from '../directory/file-names.ts';

/** For more names than this, one list of all units is faster. */
const maxPointReads = 10;

/**
 * Returns at least the units that the arguments may name. Listing all units is slow in a big
 * cluster, so it is done only for patterns and for many names.
 */
export async function knownUnits(
  client: ApiClient,
  args: readonly string[],
): Promise<readonly UnitBody[]> {
  const names = args.flatMap(expandRanges);
  if (names.length > maxPointReads || names.some(isPattern)) return client.units();
  const units = await Promise.all(names.map((name) => client.unit(unitNameOf(name))));
  return units.filter((unit) => unit !== null);
}
