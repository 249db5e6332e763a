import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { PlacementChange } from '@muster/core/interfaces/leadership';
import { isHolder } from '@muster/core/model/assignment';
import type { Assignment } from '@muster/core/model/assignment';
import type { JobRun } from '@muster/core/model/job-run';
import type { Unit } from '@muster/core/model/unit';
import { outcomeOf } from '@muster/core/status/condition';
import { jobRunContentHash, unitFactsIn } from '@muster/core/unit-facts/unit-facts';
import { holderOf, upToDateState } from '../hosts/unit-status.ts';
import type { PlanState } from './plan-state.ts';

type Next = Omit<Assignment, 'modRevision'>;

/** The length of a job's run history. Older runs are dropped. */
const maxRuns = 200;

/**
 * Decides the runs of a job with `Once=yes`. A run is stored in the transaction that assigns it,
 * and is valid only for that assignment and that boot. So no failure can make a second machine, or
 * a second boot, start it.
 * @param all - the assignments that the unit has after this plan
 * @returns these assignments with their runs, and the `runs` record if it changes
 */
export function decideJobRuns(
  plan: PlanState,
  name: string,
  all: readonly Next[],
): { readonly assignments: readonly Next[] } & Pick<PlacementChange, 'runs'> {
  const { snapshot } = plan.model;
  const record = snapshot.runs.get(name);
  const unit = snapshot.units.get(name);
  const isOnce = unit !== undefined && unitFactsIn(snapshot, name, unit.hash).isOnce;
  if (record === undefined && !isOnce && !all.some((next) => contentOf(snapshot, next) !== null))
    return { assignments: all };
  const known = (record?.runs ?? []).flatMap((run) => updated(plan, name, run, all) ?? []);
  const runs = new Map(known.map((run) => [run.content, run]));
  const earlier = isOnce ? runWithoutOption(plan, unit) : null;
  if (earlier !== null && !runs.has(earlier.run.content)) {
    const { run, assignment } = earlier;
    if (run.outcome !== 'open') runs.set(run.content, run);
    // A new `Once=yes` takes effect only after the current run, so that its result is not lost.
    else if (all.some((next) => isStillLaunched(next, assignment))) {
      return { assignments: all.map((next) => (isHolder(next) ? assignment : next)) };
    } else runs.set(run.content, { ...run, outcome: 'lost' });
  }
  const assignments = all.map((next) => {
    const content = contentOf(snapshot, next);
    if (content === null) return next;
    // A copy that is stopping keeps its run, so that its machine can report the outcome.
    const isEnding = next.role === 'released' || next.isLeaving === true;
    if (isEnding) return { ...next, run: storedRun(snapshot, next) ?? null };
    const isDue = unit !== undefined && needsRun(unit, next, runs.get(content));
    if (!isDue) return { ...next, run: runs.get(content) ?? null };
    const run = newRun(snapshot, unit, { machine: next.machine, content });
    if (run !== null) runs.set(content, run);
    return { ...next, run };
  });
  const kept = withoutReplaced([...new Set([...known, ...runs.values()])])
    .slice(-maxRuns)
    .map((run) => withOwnContent(snapshot, run, all));
  if (JSON.stringify(kept) === JSON.stringify(record?.runs ?? [])) return { assignments };
  return { assignments, runs: { unit: name, runs: kept, modRevision: record?.modRevision ?? 0 } };
}

/** Whether `decideJobRuns` has nothing to do for this assignment, whatever state is reported. */
export function areJobRunsSettled(
  snapshot: ClusterSnapshot,
  unit: Unit,
  next: Assignment,
): boolean {
  const runs = snapshot.runs.get(unit.name)?.runs ?? [];
  if (runs.some(isUndecided)) return false;
  const content = contentOf(snapshot, next);
  if (content === null) return true;
  const run = runs.findLast((each) => each.content === content);
  return !needsRun(unit, next, run) && isSameJobRun(next.run, run ?? null);
}

export function isSameJobRun(a: Assignment['run'], b: Assignment['run']): boolean {
  return a == null || b == null ? a === b : a.id === b.id && a.outcome === b.outcome;
}

/** Adds the hash without the sandbox, so that the run is still found after the sandbox changes. */
function withOwnContent(snapshot: ClusterSnapshot, run: JobRun, all: readonly Next[]): JobRun {
  const next = all.find((each) => contentOf(snapshot, each) === run.content);
  const ownContent = next && unitFactsIn(snapshot, next.unit, next.hash).ownContent;
  return ownContent == null ? run : { ...run, ownContent };
}

/** Drops superseded runs. An undecided run supersedes none, because it may never start. */
function withoutReplaced(runs: readonly JobRun[]): JobRun[] {
  const lastDecided = new Map(
    runs.flatMap((run, i) => (isUndecided(run) ? [] : [[run.content, i]])),
  );
  return runs.filter(({ content }, i) => i >= (lastDecided.get(content) ?? 0));
}

function isUndecided({ outcome }: JobRun): boolean {
  return outcome === 'open' || outcome === 'lost';
}

/** Returns the content hash that identifies the job's runs. Null without `Once=yes`. */
function contentOf(snapshot: ClusterSnapshot, { unit, hash }: Next): string | null {
  const facts = unitFactsIn(snapshot, unit, hash);
  return facts.isOnce ? jobRunContentHash(snapshot, unit, facts) : null;
}

function storedRun(
  { assignments }: ClusterSnapshot,
  { unit, machine }: Pick<Next, 'unit' | 'machine'>,
): Assignment['run'] {
  return assignments.get(unit)?.get(machine)?.run;
}

function needsRun(unit: Unit, next: Next, run: JobRun | undefined): boolean {
  if (next.desiredState !== 'launched') return false;
  // In a rolling restart, `restarts` reaches the assignment when the unit has its turn.
  return run === undefined || (run.rerun < (unit.rerun ?? 0) && next.restarts >= unit.restarts);
}

/** Returns null if no agent runs on the machine: the run would be lost if it never came back. */
function newRun(
  { machines, revision }: ClusterSnapshot,
  { rerun = 0 }: Unit,
  { machine, content }: Pick<JobRun, 'machine' | 'content'>,
): JobRun | null {
  const present = machines.get(machine);
  if (present?.awaySince !== null) return null;
  return { id: revision, content, rerun, machine, bootId: present.bootId, outcome: 'open' };
}

/** Updates a run's outcome from the reported state. Null if the run certainly never started. */
function updated(plan: PlanState, unit: string, run: JobRun, all: readonly Next[]): JobRun | null {
  if (!isUndecided(run)) return run;
  const { snapshot } = plan.model;
  const { machine, id } = run;
  const mark = snapshot.states.get(unit)?.get(machine)?.mark;
  const stage = mark?.run === id ? mark.stage : null;
  if (stage === 'withdrawn') return null;
  if (stage === 'succeeded' || stage === 'skipped' || stage === 'failed')
    return { ...run, outcome: stage };
  const bootId = snapshot.machines.get(machine)?.bootId;
  const isAlive =
    bootId === undefined ? !plan.options.absentSince.has(machine) : bootId === run.bootId;
  const next = all.find((each) => each.machine === machine && each.role === 'holder');
  const isAssigned =
    next !== undefined &&
    contentOf(snapshot, next) === run.content &&
    storedRun(snapshot, next)?.id === id;
  return isAlive && isAssigned ? run : { ...run, outcome: 'lost' };
}

/** Reconstructs the run of a job whose only change since its launch is a new `Once=yes`. */
function runWithoutOption(
  { model }: PlanState,
  unit: Unit,
): { readonly run: JobRun; readonly assignment: Assignment } | null {
  const { snapshot } = model;
  const facts = unitFactsIn(snapshot, unit.name, unit.hash);
  const content = facts.jobContent;
  const assignment = holderOf(snapshot, unit.name);
  if (assignment?.desiredState !== 'launched' || assignment.run !== undefined) return null;
  if (content === null || unitFactsIn(snapshot, unit.name, assignment.hash).jobContent !== content)
    return null;
  const { machine } = assignment;
  const state = upToDateState(model, unit.name, machine);
  const words = { done: 'succeeded', failed: 'failed', open: 'open' } as const;
  const outcome = words[state === null ? 'open' : outcomeOf(state, assignment, facts)];
  // This id is lower than that of any run which this plan starts.
  const id = snapshot.revision - 1;
  return { assignment, run: { id, content, rerun: 0, machine, bootId: '', outcome } };
}

function isStillLaunched(next: Next, before: Assignment): boolean {
  const isSamePlace = next.machine === before.machine && isHolder(next);
  return isSamePlace && next.desiredState === 'launched' && next.restarts === before.restarts;
}
