import { FilesNoSpaceError, FilesUnavailableError } from '@muster/core/files/errors';
import {
  CredentialNotSetError,
  ImagePullError,
  StoreUnavailableError,
} from '@muster/core/runtime/errors';
import { isRunningOrChanging } from './predicates.ts';
import { isBetweenStopAndStart } from './run-request.ts';
import { readDependencies } from './unit-options.ts';
import type { UnitInput, UnitTask } from './unit-task.ts';

/** Why the task of a unit cannot be carried out yet. */
export interface TaskBlocker {
  /** Null if the unit is merely waiting, and nothing has failed. */
  readonly error: Error | null;
  /** Whether the error has yet to be reported. */
  readonly isNew: boolean;
}

export interface TasksByReadiness {
  readonly ready: readonly UnitTask[];
  readonly waiting: readonly UnitTask[];
  readonly failed: readonly { readonly task: UnitTask; readonly error: Error }[];
}

/**
 * Sorts tasks into ready, waiting and failed. It blocks the tasks of units with a blocker, and the
 * starts of units that depend on them. A stop is never blocked.
 * @param texts - the unit files, by hash
 */
export function holdBackBlockedTasks(
  tasks: readonly UnitTask[],
  ownBlockers: ReadonlyMap<string, TaskBlocker>,
  inputs: ReadonlyMap<string, UnitInput>,
  texts: ReadonlyMap<string, string>,
): TasksByReadiness {
  const own = new Map(ownBlockers);
  for (const { unit, awaitsLeader } of tasks)
    if (awaitsLeader === true) own.set(unit, { error: null, isNew: false });
  const blockers = withDependents(tasks, own, inputs, texts);
  const ready: UnitTask[] = [];
  const waiting: UnitTask[] = [];
  const failed: TasksByReadiness['failed'][number][] = [];
  for (const task of tasks) {
    const blocker = blockers.get(task.unit);
    const input = inputs.get(task.unit);
    if (blocker === undefined || input === undefined) ready.push(task);
    else if (task.job === 'stop' || runsDestroyed(input)) ready.push(onlyStop(task, input));
    else if (task.wasFenced === true && canResume(input)) ready.push(onlyResume(task));
    else if (blocker.error !== null && isBetweenStopAndStart(input))
      ready.push(resumeOldFile(task, input));
    else if (blocker.error === null || !blocker.isNew) waiting.push(task);
    else failed.push({ task, error: withOutcome(blocker.error, input) });
  }
  return { ready, waiting, failed };
}

/**
 * Also blocks the starts that systemd would refuse because they depend on a blocked unit that has
 * no file yet (such as a timer's service), or on a `Once=yes` job that has no mark yet.
 */
function withDependents(
  tasks: readonly UnitTask[],
  ownBlockers: ReadonlyMap<string, TaskBlocker>,
  inputs: ReadonlyMap<string, UnitInput>,
  texts: ReadonlyMap<string, string>,
): ReadonlyMap<string, TaskBlocker> {
  if (ownBlockers.size === 0) return ownBlockers;
  const blockers = new Map(ownBlockers);
  const starts = tasks.flatMap(({ unit, job, checkpoint }) => {
    const text = texts.get(checkpoint?.hash ?? '');
    if (text === undefined || job === null || job === 'stop' || blockers.has(unit)) return [];
    return { unit, ...readDependencies(text, unit) };
  });
  const unmarked = new Set(
    tasks.filter((task) => task.awaitsLeader === true || task.mark != null).map(({ unit }) => unit),
  );
  // This loop also visits the entries that it adds, so indirect dependents are blocked too.
  for (const [missing, { error }] of blockers) {
    if (inputs.get(missing)?.fileHash !== null && !unmarked.has(missing)) continue;
    for (const { unit, needed, wanted } of starts) {
      const waits = needed.includes(missing) || (error === null && wanted.includes(missing));
      if (!waits || blockers.has(unit)) continue;
      const own = error === null ? null : new Error(`it needs ${missing}: ${error.message}`);
      blockers.set(unit, { error: own, isNew: true });
    }
  }
  return blockers;
}

/** Returns whether the running copy is of a unit that has been destroyed and submitted again. */
function runsDestroyed({ assignment, checkpoint, loaded }: UnitInput): boolean {
  if (!isRunningOrChanging(loaded) || checkpoint === null) return false;
  return checkpoint.incarnation !== assignment?.incarnation;
}

/** Reduces a blocked task to its stop. The checkpoint keeps the old hash and the old revision. */
export function onlyStop(task: UnitTask, { checkpoint: before }: UnitInput): UnitTask {
  // The old file must not use up a `Once=yes` permit that is meant for the new file.
  const mark = task.mark?.stage === 'permitted' ? undefined : task.mark;
  const stop: UnitTask = { ...task, job: 'stop', write: null, reload: false, mark };
  if (task.checkpoint === null || before === null) return { ...stop, checkpoint: null };
  const { hash, answers } = before;
  return { ...stop, checkpoint: { ...task.checkpoint, desiredState: 'loaded', hash, answers } };
}

/** Returns whether the unit is inactive, and still has the file that it last ran with. */
function canResume({ assignment, checkpoint, loaded, fileHash }: UnitInput): boolean {
  if (assignment?.run !== undefined) return false;
  const isIntact =
    checkpoint?.hash === fileHash && checkpoint.incarnation === assignment?.incarnation;
  const isIdle = loaded === null || (loaded.activeState === 'inactive' && loaded.job === null);
  return isIntact && isIdle;
}

/** Reduces a blocked task to a start of the old file. The new file follows when it is ready. */
function onlyResume(task: UnitTask): UnitTask {
  return { ...task, job: 'start', write: null, reload: false, checkpoint: null, isHealing: true };
}

/** Ends a split restart with the old file, so that the unit is not down until the new one is ready. */
export function resumeOldFile(task: UnitTask, { checkpoint }: UnitInput): UnitTask {
  if (checkpoint === null) return onlyResume(task);
  const { begins: _, ...rest } = checkpoint;
  return { ...onlyResume(task), checkpoint: { ...rest, pending: null, jobResult: null } };
}

function withOutcome(error: Error, { loaded, fileHash }: UnitInput): Error {
  if (error instanceof StoreUnavailableError || fileHash === null || !isRunningOrChanging(loaded))
    return error;
  const message = `${error.message}. It runs on as it was`;
  if (error instanceof ImagePullError) return new ImagePullError(message);
  if (error instanceof FilesNoSpaceError) return new FilesNoSpaceError(message);
  if (error instanceof FilesUnavailableError) return new FilesUnavailableError(message);
  return error instanceof CredentialNotSetError
    ? new CredentialNotSetError(error.credential, message)
    : new Error(message);
}
