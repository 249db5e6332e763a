import { nullOnErrorCode } from '@muster/client';
import type { ApiClient } from '@muster/client';
import { groupBy } from '@muster/core';
import type { UnitBody } from '@muster/protocol';
import { expandBraces } from '../args/expand-braces.ts';
import { isPattern, unitNameOf } from '../directory/file-names.ts';

/** Up to this many units are fetched one by one. For more, listing all units is faster. */
const maxPointReads = 10;

/**
 * Returns at least the units that the arguments may name. Listing all units is slow in a big
 * cluster, so it is done only for patterns and for many names.
 */
export async function fetchUnitsForArguments(
  client: ApiClient,
  args: readonly string[],
): Promise<readonly UnitBody[]> {
  const names = args.flatMap(expandBraces);
  if (names.length > maxPointReads || names.some(isPattern)) return client.units();
  const units = await Promise.all(names.map((name) => client.unit(unitNameOf(name))));
  return units.filter((unit) => unit !== null);
}

/** The fields of a unit that verbs such as `stop` and `status` need after selecting it. */
export type SelectableUnit = Pick<
  UnitBody,
  'name' | 'desiredState' | 'isGlobal' | 'machines' | 'keptOn'
>;

/** Like `fetchUnitsForArguments`, but adds units that were kept at a restore without a record. */
export async function fetchUnitsIncludingKept(
  client: ApiClient,
  args: readonly string[],
): Promise<readonly SelectableUnit[]> {
  const units = await fetchUnitsForArguments(client, args);
  const known = new Set(units.map(({ name }) => name));
  const isKnown = (word: string): boolean => !isPattern(word) && known.has(unitNameOf(word));
  if (args.flatMap(expandBraces).every(isKnown)) return units;
  const restore = await client.restore().catch(nullOnErrorCode('no-such-path'));
  const copies = restore?.copies.filter(({ outcome }) => outcome === 'kept-unknown') ?? [];
  const kept = [...groupBy(copies, ({ unit }) => unit)].map(([name, all]) => ({
    name,
    desiredState: all[0].kept?.desiredState ?? 'launched',
    isGlobal: false,
    machines: [],
    keptOn: all.flatMap(({ machine }) => machine ?? []),
  }));
  return [...units, ...kept.filter(({ name }) => !known.has(name))];
}
