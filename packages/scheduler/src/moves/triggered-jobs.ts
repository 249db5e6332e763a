import { activityOf, isDown, isHolder, isTrigger, parseUnitName, storedFacts } from '@muster/core';
import type { Assignment, UnitFacts } from '@muster/core';
import { answeringState, presentState } from '../hosts/unit-status.ts';
import type { Model } from '../model/model.ts';

/** Units of one machine that do work which comes to an end, and the units that start this work. */
export interface TriggeredJobs {
  readonly jobs: readonly Assignment[];
  /** Timers, path units and sockets that are launched and have not ended by themselves. */
  readonly triggers: readonly Assignment[];
}

/** The next step towards a moment at which no job runs and none can begin. */
export interface Pause {
  /** The copies that have to have `isPaused` now. */
  readonly copies: readonly Assignment[];
  /** What has to happen first, and to which unit. null: the moment has come. */
  readonly waitsFor: { readonly unit: string; readonly reason: string } | null;
}

/** Finds the jobs and triggers among these units of a machine. */
export function triggeredJobs(model: Model, names: Iterable<string>, id: string): TriggeredJobs {
  const all = [...names].sort();
  if (!all.some(isTrigger)) return { jobs: [], triggers: [] };
  const copies = all.flatMap((name) => {
    const copy = model.snapshot.assignments.get(name)?.get(id);
    return copy !== undefined && isHolder(copy) ? [copy] : [];
  });
  const byName = new Map(copies.map((copy) => [copy.unit, copy]));
  const started = new Set<Assignment>();
  const triggers = copies.filter((copy) => {
    const target = byName.get(factsOf(model, copy).triggered ?? '');
    // The service of a socket usually stays up, and would be waited for in vain.
    const isSocket = parseUnitName(copy.unit).type === 'socket';
    if (target === undefined) return isTrigger(copy.unit) && !isSocket;
    const isJob = factsOf(model, target).isOneshot || (!isSocket && !isLaunched(model, target));
    if (isJob) started.add(target);
    return isJob;
  });
  const jobs = copies.filter((copy) => {
    const mayBeNeeded = factsOf(model, copy).isOneshot && !isLaunched(model, copy);
    return started.has(copy) || (triggers.length > 0 && mayBeNeeded);
  });
  const others = copies.filter((copy) => !jobs.includes(copy));
  const mayStop = (copy: Assignment): boolean =>
    isLaunched(model, copy) &&
    (copy.isPaused === true || !isDown(presentState(model, copy.unit, id))) &&
    !others.some((other) => stopsWith(model, other, copy));
  return { jobs, triggers: jobs.length === 0 ? [] : triggers.filter(mayStop) };
}

/**
 * Stops the triggers first. When they have stopped, the assignments of the jobs are written anew,
 * because only a state that answers those is certain to show a run that began at the last moment.
 */
export function nextPause(model: Model, { jobs, triggers }: TriggeredJobs): Pause {
  const running = jobs.filter((job) => isAtWork(model, job));
  const copies = triggers.filter(
    (trigger) =>
      trigger.isPaused === true || !running.some((job) => stopsWith(model, job, trigger)),
  );
  const isOpen = ({ unit, machine, isPaused }: Assignment): boolean =>
    isPaused !== true || answeringState(model, unit, machine) === null;
  const [job] = running;
  const trigger = triggers.find(isOpen);
  const open = trigger ?? jobs.find(isOpen);
  return {
    copies: trigger === undefined ? [...copies, ...jobs] : copies,
    waitsFor:
      job === undefined
        ? ((open && { unit: open.unit, reason: 'it is being paused' }) ?? null)
        : { unit: job.unit, reason: 'it runs now' },
  };
}

/** Whether a job has processes, by the latest report of its machine. */
export function isAtWork(model: Model, { unit, machine }: Assignment): boolean {
  const state = presentState(model, unit, machine);
  return state !== null && ['running', 'starting', 'stopping'].includes(activityOf(state));
}

/** Whether systemd stops this unit when the trigger is stopped. */
function stopsWith(model: Model, copy: Assignment, trigger: Assignment): boolean {
  return (
    factsOf(model, copy).stopping.stoppedBy.includes(trigger.unit) ||
    factsOf(model, trigger).stopping.stops.includes(copy.unit)
  );
}

/** The assignment of a paused trigger does not say this. */
function isLaunched({ snapshot }: Model, { unit }: Assignment): boolean {
  return snapshot.units.get(unit)?.desiredState === 'launched';
}

function factsOf({ snapshot }: Model, { unit, hash }: Assignment): UnitFacts {
  return storedFacts(snapshot, unit, hash);
}
