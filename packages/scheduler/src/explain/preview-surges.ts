import { readConfinedMark } from '@muster/core/confinement/mark';
import type { UnitWrite } from '@muster/core/interfaces/unit-registry';
import type { Unit } from '@muster/core/model/unit';
import { blueGreenObstacle } from '@muster/core/options/strategy';
import { tryParseUnitFile } from '@muster/core/unit-file/parser';
import { withoutSurgePrefix } from '@muster/core/unit-file/surge-name';
import { holderOf } from '../hosts/unit-status.ts';
import type { Model } from '../model/model.ts';
import { surgeCopyWrite } from '../surge/plan-surge-copies.ts';
import type { DryRun } from './dry-run.ts';

/**
 * Returns a warning for each unit whose surge copy would find no machine.
 * @param model - the cluster with the new files
 * @param settle - predicts the present cluster with these units added
 */
export function surgeCapacityWarnings(
  model: Model,
  names: readonly string[],
  settle: (units: readonly Unit[], files: ReadonlyMap<string, string>) => DryRun,
): [unit: string, warning: string][] {
  const { units, revision } = model.snapshot;
  const writes = names
    .flatMap((name) => units.get(name) ?? [])
    .flatMap((unit): UnitWrite | [] => surgeCopyWrite(model, unit, unit.origin) ?? []);
  const sets = writes.flatMap(({ name, set }) => (set === null ? [] : { ...set, name }));
  if (sets.length === 0) return [];
  const revisions = { createRevision: revision + 1, modRevision: revision + 1 };
  const outcome = settle(
    sets.map(({ name, hash, desiredState, origin }) => {
      return { name, hash, desiredState, restarts: 0, origin, ...revisions };
    }),
    new Map(sets.map(({ hash, file }) => [hash, file])),
  );
  return sets.flatMap(({ name }): [string, string][] => {
    const unplaced = outcome.unplaced.get(name);
    if (unplaced === undefined) return [];
    const own = holderOf(outcome.model.snapshot, withoutSurgePrefix(name))?.machine;
    const { reason } = unplaced.machines.find(({ machine }) => machine === own) ?? unplaced;
    const warning = `no machine can take its temporary instance (${reason}), so the update would fail and the old version keep running: add a machine, unload units (stopped ones keep their share), or apply the files without Strategy=blue-green`;
    return [[withoutSurgePrefix(name), warning]];
  });
}

/** Suggests `Strategy=blue-green` for a unit that is restarted in place, if it could have it. */
export function blueGreenSuggestion({ specs, snapshot }: Model, name: string): string | null {
  const spec = specs.get(name);
  const text = snapshot.files.get(spec?.hash ?? '') ?? '';
  const file = tryParseUnitFile(text);
  if (spec === undefined || file === null || readConfinedMark(text) !== null) return null;
  return blueGreenObstacle(file, name, spec.requirements) === null
    ? 'requests wait while it restarts: Strategy=blue-green in [X-Fleet] starts the new version beside the old one'
    : null;
}
