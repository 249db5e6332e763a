import { bundleImageRepository } from '@muster/core/files/bundle-mounts';
import { FilesNoSpaceError, FilesUnavailableError } from '@muster/core/files/errors';
import type { StateReport } from '@muster/core/interfaces/agent-registry';
import { skippedStartResult } from '@muster/core/interfaces/systemd';
import type { InvocationResult } from '@muster/core/interfaces/systemd';
import type { ProcessExit } from '@muster/core/model/exit-status';
import { sameTimer } from '@muster/core/model/timer';
import { isAutoRestartSubState } from '@muster/core/model/unit-state';
import type { AgentProblemDetails, PendingDownload } from '@muster/core/model/unit-state';
import { CredentialNotSetError, messageOf } from '@muster/core/runtime/errors';
import { isRunningOrChanging } from './predicates.ts';
import { lastRequestedState } from './kept.ts';
import { withOnceRunResult } from './once.ts';
import { isBetweenStopAndStart } from './run-request.ts';
import type { UnitInput } from './unit-task.ts';

/** Why an assignment could not be carried out. */
export interface AssignmentProblem {
  /** One sentence for the user. */
  readonly text: string;
  readonly details?: AgentProblemDetails | undefined;
  /** The mod revision of the failed assignment. The problem does not apply to a later one. */
  readonly revision: number;
  /** systemd could not stop the unit. */
  readonly isUnstopped?: true;
}

/** Returns the problem of an assignment whose task has failed with this error. */
export function problemFromError(error: unknown, revision: number): AssignmentProblem {
  const problem = { text: messageOf(error), revision };
  if (error instanceof CredentialNotSetError)
    return { ...problem, details: { code: error.code, credential: error.credential } };
  const isOfFiles = error instanceof FilesUnavailableError || error instanceof FilesNoSpaceError;
  return isOfFiles ? { ...problem, details: { code: error.code } } : problem;
}

/** Everything that a state is derived from, besides the unit's input. */
export interface StateDerivationInputs {
  readonly bootId: string;
  /** The current time, in ms since the epoch. */
  readonly now: number;
  /** The unit's current run. Null if systemd was not asked, because the unit has not changed. */
  readonly run: InvocationResult | null;
  /** Why the last task failed, or null if it succeeded. */
  readonly problem: AssignmentProblem | null;
  /** Why the unit's checkpoint could not be written after its task, or null if it was. */
  readonly unwritten: string | null;
  readonly download?: PendingDownload | undefined;
  /** The unit has a job that has not ended yet. */
  readonly awaitsJob: boolean;
  /** The unit is among those of `Systemd.fenced`. */
  readonly hasFencedMark?: boolean;
  /** The number of recent restarts if the unit is flapping, otherwise null. */
  readonly flapping: number | null;
  /** The state that was derived last, or null if this is the first one. */
  readonly previous: StateReport | null;
}

/** Derives the state to publish for one unit. Pure. */
export function deriveUnitState(input: UnitInput, evidence: StateDerivationInputs): StateReport {
  const { unit, assignment, checkpoint, fileHash, loaded } = input;
  const { previous, run, download } = evidence;
  const activeState = loaded?.activeState ?? 'inactive';
  const invocationId = run === null ? (previous?.invocationId ?? null) : run.invocationId;
  const problemDetails = evidence.problem?.details;
  const exit = deriveExit(input, evidence);
  const flaps = evidence.flapping !== null && activeState !== 'failed';
  const isSame = previous?.activeState === activeState && previous.invocationId === invocationId;
  const report: StateReport = {
    unit,
    loadState: loaded?.loadState ?? (fileHash === null ? 'not-found' : 'loaded'),
    activeState,
    subState: loaded?.subState ?? 'dead',
    result: deriveResult(input, evidence),
    problem: deriveProblem(input, evidence),
    since: isSame ? previous.since : evidence.now,
    bootId: evidence.bootId,
    invocationId,
    hash: checkpoint?.hash ?? assignment?.hash ?? '',
    answers: deriveAnswers(input, evidence),
    ...(problemDetails === undefined ? {} : { problemDetails }),
    ...(isSkipped(input, evidence) ? { isSkipped: true } : {}),
    ...(isFenced(input, evidence) ? { isFenced: true } : {}),
    ...(checkpoint?.port === undefined ? {} : { port: checkpoint.port }),
    ...(exit === null ? {} : { exit }),
    ...(flaps ? { flapping: evidence.flapping } : {}),
    // The progress of retries after a failure is not reported, because each would cost two writes.
    ...(evidence.problem === null ? shownDownload(download) : {}),
  };
  const { kept, adopted } = input;
  if (kept !== undefined && checkpoint !== null) {
    const { hash } = lastRequestedState(checkpoint);
    return withOnceRunResult({ ...report, kept, hash, answers: 0 }, input);
  }
  const current = adopted === undefined ? report : { ...report, answers: adopted.answers };
  return withOnceRunResult(current, input);
}

/**
 * An unwritten checkpoint is reported only for a unit that had to end and has ended. For any other
 * unit the leader would take the problem for a failure, and might start the unit elsewhere.
 */
function deriveProblem(
  input: UnitInput,
  { problem, unwritten }: StateDerivationInputs,
): string | null {
  const { checkpoint, loaded } = input;
  const hasEnded = checkpoint?.desiredState !== 'launched' && !isRunningOrChanging(loaded);
  if (problem !== null) return withShortDigests(problem.text);
  return hasEnded ? unwritten : null;
}

function shownDownload(download: PendingDownload | undefined): PendingDownload | undefined {
  if (download?.pulling === undefined) return download;
  return { ...download, pulling: withShortDigests(download.pulling) };
}

/**
 * Truncates bundle digests, since deployers see all states and could mount a bundle by its digest.
 */
function withShortDigests(text: string): string {
  const stored = `(/trees/|/objects/|${bundleImageRepository}:)([0-9a-f]{12})[0-9a-f]{52}`;
  return text.replace(new RegExp(stored, 'g'), '$1$2');
}

/**
 * Returns `UnitState.answers`, the revision that the state acknowledges. An assignment is
 * acknowledged when its job has ended, or at once if the unit is starting, which can take long.
 */
function deriveAnswers(input: UnitInput, evidence: StateDerivationInputs): number {
  const { assignment, checkpoint, loaded } = input;
  const { problem } = evidence;
  const before = evidence.previous?.answers ?? 0;
  // The leader starts the unit elsewhere as soon as this machine acknowledges the assignment, so it
  // must not do that while the unit is up.
  if (problem?.isUnstopped === true && assignment?.isLeaving === true) return before;
  if (problem !== null) return problem.revision;
  if (checkpoint === null || checkpoint.pending !== null) return before;
  const isComingUp = checkpoint.desiredState === 'launched' && loaded?.activeState === 'activating';
  if (evidence.awaitsJob && !isComingUp) return before;
  return checkpoint.answers;
}

function deriveExit(
  { loaded }: UnitInput,
  { run, previous }: StateDerivationInputs,
): ProcessExit | null {
  const isSameState = previous?.activeState === (loaded?.activeState ?? 'inactive');
  const known = isSameState ? (previous.exit ?? null) : null;
  if (run === null) return known;
  // A reset of the start limit makes systemd forget the failure while the unit still waits.
  const isSameWait =
    isAutoRestartSubState(loaded?.subState ?? '') && run.invocationId === previous?.invocationId;
  return run.exit ?? (isSameWait ? known : null);
}

/** Returns whether a condition skipped the unit's last start, and nobody has started it since. */
function isSkipped({ checkpoint, loaded }: UnitInput, evidence: StateDerivationInputs): boolean {
  const { previous, awaitsJob } = evidence;
  if (checkpoint?.jobResult !== skippedStartResult || awaitsJob || isRunningOrChanging(loaded))
    return false;
  const isSameStart = previous?.answers === checkpoint.answers && previous.result !== null;
  return !isSameStart || previous.isSkipped === true;
}

/** Whether the agent would start the unit again if it had a fenced mark. */
export function mayBeFenced({ assignment, loaded }: UnitInput): boolean {
  if (assignment?.desiredState !== 'launched' || isRunningOrChanging(loaded)) return false;
  const isBound = assignment.onPartition === 'stop' || assignment.needsLease === true;
  return isBound && assignment.run === undefined && assignment.isLeaving !== true;
}

function isFenced(input: UnitInput, { hasFencedMark }: StateDerivationInputs): boolean {
  // A start that has failed for any dependency leaves a mark too, and may never succeed.
  const isRefused = input.checkpoint?.jobResult === 'dependency';
  return hasFencedMark === true && !isRefused && mayBeFenced(input);
}

/** Unit types for which systemd has no `Result`. */
const resultless = /\.(?:target|slice)$/;

function deriveResult(input: UnitInput, evidence: StateDerivationInputs): string | null {
  const { unit, checkpoint, loaded } = input;
  const { run, previous } = evidence;
  if (evidence.awaitsJob || loaded?.activeState === 'activating') return null;
  if (isBetweenStopAndStart(input)) return null;
  if (checkpoint?.wasStarted !== true) {
    // muster did not start the unit, but its timer, its socket or another unit may have.
    const ranAnyway = run !== null && run.invocationId !== null;
    return ranAnyway ? run.result : (previous?.result ?? null);
  }
  // A unit whose start is queued, as during the copy of `BackupStop=yes`, has not ended.
  if (loaded?.activeState === 'inactive' && loaded.job === 'start') return null;
  if (isRunningOrChanging(loaded) && resultless.test(unit)) return null;
  const job = checkpoint.jobResult ?? 'done';
  const isDown = !isRunningOrChanging(loaded) && loaded?.activeState !== 'failed';
  if (isDown && job !== 'done' && job !== skippedStartResult) return job;
  if (run !== null) return run.result ?? 'success';
  // systemd has unloaded the unit. If the checkpoint has no result, the job ended while musterd was
  // down.
  if (loaded === null) return checkpoint.jobResult === null ? 'unknown' : 'success';
  return previous?.result ?? 'success';
}

/** Returns whether two reports are equal, ignoring the restart count of a flapping unit. */
export function isSameReport(a: StateReport, b: StateReport): boolean {
  return (
    a.loadState === b.loadState &&
    a.activeState === b.activeState &&
    a.subState === b.subState &&
    a.result === b.result &&
    a.isSkipped === b.isSkipped &&
    a.isFenced === b.isFenced &&
    a.exit?.code === b.exit?.code &&
    a.exit?.status === b.exit?.status &&
    a.exit?.option === b.exit?.option &&
    isSameHealth(a, b) &&
    sameTimer(a.timer, b.timer) &&
    (a.flapping === undefined) === (b.flapping === undefined) &&
    a.mark?.run === b.mark?.run &&
    a.mark?.stage === b.mark?.stage &&
    isSameDownload(a, b) &&
    a.problem === b.problem &&
    a.since === b.since &&
    a.bootId === b.bootId &&
    a.invocationId === b.invocationId &&
    a.hash === b.hash &&
    a.port === b.port &&
    a.kept?.acceptedAt === b.kept?.acceptedAt &&
    a.answers === b.answers
  );
}

export function isSameDownload(a: PendingDownload, b: PendingDownload): boolean {
  return (
    a.pulling === b.pulling &&
    a.awaitsData?.unit === b.awaitsData?.unit &&
    a.awaitsData?.needsRestore === b.awaitsData?.needsRestore &&
    a.fetching?.path === b.fetching?.path &&
    a.fetching?.bytes === b.fetching?.bytes
  );
}

/** The fields of a unit's state that come from its health check, its crashes and podman. */
export type HealthStateFields = Pick<StateReport, 'check' | 'crash' | 'container' | 'wasUp'>;

export function isSameHealth(a: HealthStateFields, b: HealthStateFields): boolean {
  return (
    a.container === b.container &&
    a.wasUp === b.wasUp &&
    a.check?.status === b.check?.status &&
    a.check?.isOutdated === b.check?.isOutdated &&
    a.check?.isAdvisory === b.check?.isAdvisory &&
    a.check?.fault?.code === b.check?.fault?.code &&
    a.crash?.invocationId === b.crash?.invocationId &&
    a.crash?.result === b.crash?.result &&
    a.crash?.exit?.status === b.crash?.exit?.status &&
    a.crash?.ranMs === b.crash?.ranMs
  );
}
