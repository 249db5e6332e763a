import type { InvocationNote } from '@muster/core/interfaces/local-state';
import type {
  LoadedUnit,
  InvocationTimes,
  InvocationResult,
} from '@muster/core/interfaces/systemd';
import type { Crash } from '@muster/core/model/check-state';
import { processActivityOf, isActive } from '@muster/core/status/activity';

/** A pass's observation of a service that may have crashed. Times are ms on the boot clock. */
export interface ServiceObservation {
  readonly loaded: LoadedUnit | null;
  /** The unit's current run. Null if systemd was not asked, because the unit has not changed. */
  readonly run: InvocationResult | null;
  /** The result of a start job that has failed since the last observation, or null. */
  readonly failedStart: string | null;
  /** When muster last requested a start, or null if that is not known. */
  readonly requestedAt: number | null;
  readonly now: number;
}

/** Returns whether the run that was seen active has ended or is ending. */
export function hasActiveRunEnded(
  { active }: InvocationNote,
  { loaded, run }: ServiceObservation,
): boolean {
  if (active === undefined) return false;
  return !isActive(loaded) || (run?.invocationId ?? active.invocationId) !== active.invocationId;
}

/** Returns the ended run that systemd still shows, or null if its end is already recorded. */
export function findNewlyEndedRun(
  note: InvocationNote,
  { loaded, run }: ServiceObservation,
): InvocationResult | null {
  if (loaded === null || run === null || run.invocationId === (note.ended ?? null)) return null;
  const activity = processActivityOf(loaded);
  // A service whose main process has ended is stopped without a job.
  const isEnding = activity === 'stopping' && loaded.job === null;
  if (!isEnding && activity !== 'restarting' && activity !== 'failed') return null;
  // A different run with the result `success` may just have begun since the units were listed.
  const isOver = run.result !== 'success' || run.invocationId === note.active?.invocationId;
  return isOver ? run : null;
}

/**
 * Returns the crashes since the last observation, the earliest first. Pure.
 * @param times - null if systemd has unloaded the service
 * @param mayEndQuietly - whether the service can become inactive by itself, without a restart
 */
export function detectCrashes(
  note: InvocationNote,
  look: ServiceObservation,
  { times, mayEndQuietly }: { times: InvocationTimes | null; mayEndQuietly: boolean },
): Crash[] {
  const { loaded, failedStart, requestedAt, now } = look;
  const { active } = note;
  const shown = findNewlyEndedRun(note, look);
  const crashes: Crash[] = [];
  const isActiveRunShown = shown?.invocationId === active?.invocationId;
  if (active !== undefined && hasActiveRunEnded(note, look) && !isActiveRunShown) {
    // systemd has forgotten how that run ended. A restart on request sets its counter to 0.
    const wasReplaced = (times?.restarts ?? 0) > 0;
    const isDown =
      loaded === null || (processActivityOf(loaded) === 'stopped' && loaded.job === null);
    const upMs = span(active.since, times?.activeUntil ?? now);
    const result = wasReplaced ? 'unknown' : 'success';
    if (wasReplaced || (isDown && mayEndQuietly))
      crashes.push({ invocationId: active.invocationId, result, ranMs: upMs, upMs });
  }
  const isFirst = (times?.restarts ?? 0) === 0;
  // A run that began before the last requested start may have used another unit file.
  const isOlder = !isActiveRunShown && (times?.mainStartedAt ?? Infinity) < (requestedAt ?? 0);
  if (shown !== null && times !== null && !isOlder) {
    crashes.push(
      crashOf(shown, isActiveRunShown ? timesOfActiveRun(note, times) : times, {
        requestedAt: isFirst ? requestedAt : null,
        now,
      }),
    );
  } else if (failedStart !== null && !isFirst && note.crash === undefined) {
    const result = failedStart === 'timeout' ? failedStart : 'unknown';
    crashes.push({ invocationId: null, result, ranMs: span(requestedAt ?? now, now), upMs: 0 });
  }
  return crashes;
}

/** Corrects the times if systemd began the next run between the reads of the result and of them. */
function timesOfActiveRun({ active }: InvocationNote, times: InvocationTimes): InvocationTimes {
  const { mainStartedAt, activeUntil } = times;
  if (active === undefined || activeUntil === null || (mainStartedAt ?? 0) <= activeUntil)
    return times;
  return { ...times, mainStartedAt: active.since, activeAt: active.since };
}

function crashOf(
  { invocationId, result, exit }: InvocationResult,
  { mainStartedAt, activeAt, activeUntil }: InvocationTimes,
  { requestedAt, now }: Pick<ServiceObservation, 'requestedAt' | 'now'>,
): Crash {
  const how = { invocationId, result: result ?? 'unknown', ...(exit === null ? {} : { exit }) };
  // systemd keeps the times of an earlier run if this one has never become active.
  if (mainStartedAt === null || activeAt === null || activeAt < mainStartedAt)
    return { ...how, ranMs: span(mainStartedAt ?? requestedAt ?? now, now), upMs: 0 };
  const end = activeUntil ?? now;
  return { ...how, ranMs: span(mainStartedAt, end), upMs: span(activeAt, end) };
}

/** Returns a duration of at least 1 ms, because an `upMs` of 0 means that the start has failed. */
function span(from: number, to: number): number {
  return Math.max(1, Math.round(to - from));
}

/** Returns whether a later crash came after at least as much run time as an earlier one. */
export function ranAtLeastAsLong(later: Crash, earlier: Crash): boolean {
  return (later.upMs || later.ranMs) >= (earlier.upMs || earlier.ranMs);
}

/** Returns whether the result or exit status is missing, as when the next run has begun. */
export function isCrashCauseUnknown({ result, exit }: Crash): boolean {
  return exit === undefined && ['unknown', 'exit-code', 'signal', 'core-dump'].includes(result);
}
