import { mayNameCredentials } from '@muster/core';
import type { UnitRegistry } from '@muster/core';
import type { UnitResultBody } from '@muster/protocol';
import { supplyWarnings } from '../credentials/credential-uses.ts';
import type { UnitDecision } from './decide-unit-write.ts';
import { assertStickyHeeded } from './sticky-files.ts';

/** By unit. */
export type Warnings = ReadonlyMap<string, readonly string[]>;

/**
 * Checks what the files need of the cluster. It reads the cluster only if they need something.
 * @returns each warning about a credential once, for the first unit that names it
 * @throws {HttpError} 409 when a musterd would ignore `Sticky=`
 */
export async function checkInCluster(
  registry: UnitRegistry,
  decisions: readonly UnitDecision[],
): Promise<Warnings> {
  const writing = decisions.filter((decision) => decision.type === 'write');
  await assertStickyHeeded(
    registry,
    writing.filter(({ isNewContent }) => isNewContent).map(({ write }) => write),
  );
  const starting = writing.filter(({ isNewContent, write: { set } }) => {
    const mayStart =
      set.desiredState === 'launched' || (isNewContent && set.desiredState === 'loaded');
    return mayStart && mayNameCredentials(set.file);
  });
  if (starting.length === 0) return new Map();
  const snapshot = (await registry.cluster()).snapshot();
  const said = new Set<string>();
  return new Map(
    starting.map(({ write: { name, set } }) => {
      const fresh = supplyWarnings(snapshot, name, set.file).filter((each) => !said.has(each));
      for (const warning of fresh) said.add(warning);
      return [name, fresh];
    }),
  );
}

export function withWarnings(result: UnitResultBody, warnings: Warnings): UnitResultBody {
  const more = warnings.get(result.name);
  return more === undefined ? result : { ...result, warnings: [...result.warnings, ...more] };
}
