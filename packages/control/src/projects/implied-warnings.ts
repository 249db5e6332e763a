import {
  missingInstanceWarning,
  quotedSettingsLine,
  unusedJobWarning,
} from '@muster/core/projects/start-advice';
import { startWarnings } from '@muster/core/projects/start-warnings';
import {
  missingStartedInstances,
  projectDependencyWarnings,
} from '@muster/core/projects/unit-dependencies';
import { firstFewSentences } from '@muster/core/text/first-few';
import { unitFactsIn } from '@muster/core/unit-facts/unit-facts';
import type { ProjectPlanBody } from '@muster/protocol/bodies';
import type { RevisionDraft } from './draft.ts';

interface UnitWarning {
  readonly unit: string;
  readonly message: string;
}

/**
 * Warns of jobs that run although nothing asks for them, and of units that may lack others of their
 * project. Unchanged units are included, because `implied-units.ts` leaves them as they are.
 * The warnings quote only the request, so a reader may see them.
 */
export function withImpliedWarnings(plan: ProjectPlanBody, draft: RevisionDraft): ProjectPlanBody {
  const byUnit = Map.groupBy(findWarnings(draft), ({ unit }) => unit);
  const changes = plan.changes.map((change) => {
    const own = (byUnit.get(change.unit) ?? []).map(({ message }) => message);
    byUnit.delete(change.unit);
    return { ...change, warnings: [...change.warnings, ...own] };
  });
  const warnings = [...byUnit.values()].flat();
  return { ...plan, changes, ...(warnings.length > 0 && { warnings }) };
}

function findWarnings({ request, wanted, due }: RevisionDraft): UnitWarning[] {
  if (request.units === undefined) return [];
  const changed = new Set(due.map(({ name }) => name));
  const ofStates = request.units.flatMap(({ name: unit, startHint }) => {
    if (startHint === undefined || wanted.units.get(unit)?.desiredState !== 'launched') return [];
    return {
      unit,
      message: (startHint === 'on-demand' ? onDemandWarning : unusedJobWarning)(unit),
    };
  });
  const ofInstances = missingStartedInstances(wanted).map(({ instance, by }) => {
    return { unit: by, message: missingInstanceWarning(instance) };
  });
  const ofDependencies = projectDependencyWarnings(wanted).flatMap(({ isOptional, ...warning }) =>
    isOptional && !changed.has(warning.unit) ? [] : warning,
  );
  return [...ofStates, ...ofInstances, ...ofDependencies, ...startWarnings(wanted)];
}

function onDemandWarning(unit: string): string {
  const [loaded, launched] = ['loaded', 'launched'].map((each) => quotedSettingsLine(unit, each));
  return `other units start it on demand, but it is also launched, and so starts whenever it moves to another machine. Add ${loaded} under "units:" in muster.yaml, or ${launched} if that is intended`;
}

/**
 * Refuses to launch a job that may be meant to be run by hand, such as a restore: if it lacks the
 * `[Install]` of its neighbours, or if the project has data that it could overwrite.
 */
export function manualJobRefusals(draft: RevisionDraft): string[] {
  const { request, snapshot, last, limits, wanted } = draft;
  if (request.force === true || limits?.pool !== undefined) return [];
  const othersHaveData = (job: string): boolean =>
    [...wanted.units].some(
      ([name, { hash }]) => name !== job && unitFactsIn(wanted, name, hash).dataToKeep.length > 0,
    );
  const jobs = (request.units ?? []).filter(({ name, startHint }) => {
    const before = last?.units.get(name) ?? snapshot.units.get(name);
    if (before?.desiredState === 'launched') return false;
    return startHint === 'manual-job' || (startHint === 'unused-job' && othersHaveData(name));
  });
  return firstFewSentences(jobs, ({ name }) => {
    const [loaded, launched] = ['loaded', 'launched'].map((each) => quotedSettingsLine(name, each));
    return `${name} would run now, although it has no [Install] and systemd would never start it: add ${loaded} or ${launched} under "units:" in muster.yaml, or say --force`;
  });
}
