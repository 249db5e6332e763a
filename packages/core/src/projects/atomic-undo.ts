import type { DesiredState } from '../model/unit.ts';
import { shortList } from '../text/first-few.ts';
import { unitFactsOf } from '../unit-facts/unit-facts.ts';
import type { UnitFacts } from '../unit-facts/unit-facts.ts';
import { templateOf } from '../unit-file/unit-name.ts';

// The rules of the automatic rollback. The leader and musterctl both pass in the bodies of the API.

/** How long a rollout must stay stuck, because a unit about to restart briefly looks stuck. */
export const stuckRolloutMs = 2000;

interface Rollout {
  readonly stuckAt?: { readonly unit: string | null };
  readonly units: readonly { unit: string; state: string; failure?: object }[];
}

interface UnitChange {
  readonly unit: string;
  readonly action: string;
  readonly from: DesiredState | null;
  readonly to: DesiredState | null;
  readonly isRestarted: boolean;
  readonly inheritsFrom?: readonly string[];
  readonly options: readonly { readonly name: string; readonly needsRestart: boolean }[];
}

/** The revision that is to be undone. */
export interface AtomicRevision {
  /** Returns the file that the revision has under exactly this name. */
  readonly fileOf: (name: string) => string | undefined;
  readonly listNames?: (names: readonly string[]) => string;
}

/** Whether a rollout is stuck at a unit that failed or cannot run. Otherwise it only waits. */
export function hasFailedUnit({ stuckAt, units }: Rollout): boolean {
  const { state, failure } = units.find(({ unit }) => unit === stuckAt?.unit) ?? {};
  return state === 'failed' || state === 'blocked' || failure !== undefined;
}

/** Whether the leader is about to undo a rollout, unless it finds that this could harm data. */
export function isUndoDue(rollout: {
  readonly state: string;
  readonly isAtomic?: true;
  readonly notUndone?: string;
}): boolean {
  return rollout.state === 'stuck' && rollout.isAtomic === true && rollout.notUndone === undefined;
}

/** Every command says this while a rollback is under way. */
export function rollingBackPhrase(subject: string): string {
  return `${subject} has failed, and is being rolled back`;
}

/** Returns the changes that would take back those of an apply, as far as a refusal depends on it. */
export function reversedChanges(
  revision: AtomicRevision,
  changes: readonly UnitChange[],
): UnitChange[] {
  return changes.map((change) => {
    const { unit, from, to, options } = change;
    const wasOnce = factsOf(revision, unit)?.isOnce && !options.some(({ name }) => name === 'Once');
    return { ...change, from: to, to: from, isRestarted: wasOnce !== true };
  });
}

/** Says why an undo with these changes could harm data, or returns null. */
export function atomicUndoRefusal(
  revision: AtomicRevision,
  changes: readonly UnitChange[],
): string | null {
  const list = (some: readonly UnitChange[]): string =>
    (revision.listNames ?? shortList)([...new Set(some.map(({ unit }) => unit))]);
  const renamed = list(changes.filter(({ inheritsFrom = [] }) => inheritsFrom.length > 0));
  if (renamed !== '') return `it would take back the rename of ${renamed}, which has data`;
  // An added unit, such as the first migration, has no file to go back to.
  const added = list(
    changes.filter(
      ({ unit, action, to }) =>
        (to === null || action === 'leave') && rollbackBlocker(revision, unit) === 'Rollback=no',
    ),
  );
  if (added !== '') return `Rollback=no does not allow going back to before ${added}`;
  const changed = changes.filter(({ options }) => options.some((each) => each.needsRestart));
  const namesOf = (test: (change: UnitChange) => boolean): string => list(changed.filter(test));
  const unknown = namesOf(({ unit, action }) => action !== 'create' && !factsOf(revision, unit));
  if (unknown !== '') return `it would downgrade ${unknown}, which this apply did not include`;
  const option = changed.map(({ unit }) => rollbackBlocker(revision, unit)).find(Boolean);
  if (option != null) {
    const names = namesOf(({ unit }) => rollbackBlocker(revision, unit) === option);
    return `${option} does not allow downgrading ${names}`;
  }
  // A launched job with another file is restarted, unless it has Once=yes and that version has run.
  // A setup is a state and no job: its stop has undone the run that is to be repeated.
  const jobs = namesOf(
    ({ unit, from, to, isRestarted }) =>
      factsOf(revision, unit)?.isOneshot === true &&
      factsOf(revision, unit)?.isSetup !== true &&
      to === 'launched' &&
      (isRestarted || from !== 'launched'),
  );
  return jobs === '' ? null : `it would run the old version of ${jobs} again`;
}

function factsOf({ fileOf }: AtomicRevision, unit: string): UnitFacts | null {
  const file = fileOf(unit) ?? fileOf(templateOf(unit) ?? unit);
  return file === undefined ? null : unitFactsOf(unit, file);
}

/** Returns the option that forbids a downgrade, or that says that the unit may have converted data. */
function rollbackBlocker(revision: AtomicRevision, unit: string): string | null {
  const facts = factsOf(revision, unit);
  if (facts === null) return null;
  const { goesBack, refusesRollback = false } = facts.requirements.replacement;
  if (refusesRollback) return 'Rollback=no';
  // A target runs no program that could have converted data.
  if (goesBack !== 'never' || facts.isOneshot || unit.endsWith('.target')) return null;
  if (!facts.isSticky) return 'OnPartition=stop';
  return facts.requirements.stickyOption ? 'Sticky=yes' : `the use of ${shortList(facts.data)}`;
}
