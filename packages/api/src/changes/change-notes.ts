import { templateOf } from '@muster/core';
import type { Change, ChangeFailure, Unit, UnitRegistry } from '@muster/core';
import type { FailedChangeBody, UnitResultBody } from '@muster/protocol';
import { catchUpMs } from '../http/retry.ts';
import { fileFailure, getsGoodFile } from './failed-file.ts';
import { renderFailure } from './render-failures.ts';

export type ChangeNote = Pick<UnitResultBody, 'failedChange' | 'getsGoodFile'>;

/**
 * Says what failed changes mean for a request. It reads the cluster only if there is one.
 * @param units - as the request is about to leave them
 */
export async function changeNotes(
  registry: UnitRegistry,
  changes: ReadonlyMap<string, Change>,
  units: readonly Pick<Unit, 'name' | 'hash' | 'rolling' | 'desiredState'>[],
): Promise<ReadonlyMap<string, ChangeNote>> {
  const held = units.flatMap((unit) => {
    const failure = unit.rolling === undefined ? null : fileFailure({ changes }, unit);
    return failure === null ? [] : { unit, failure };
  });
  if (held.length === 0) return new Map();
  const latest = Math.max(...[...changes.values()].map(({ modRevision }) => modRevision));
  const snapshot = await (await registry.cluster()).atLeast(latest, catchUpMs);
  const bodies = new Map<ChangeFailure, FailedChangeBody>();
  return new Map(
    held.map(({ unit, failure }) => {
      const group = templateOf(unit.name) ?? unit.name;
      const failedChange = bodies.get(failure) ?? renderFailure(snapshot, group, failure);
      bodies.set(failure, failedChange);
      const isGood = unit.desiredState === 'launched' && getsGoodFile(snapshot, unit, failure);
      return [unit.name, { failedChange, getsGoodFile: isGood }];
    }),
  );
}
