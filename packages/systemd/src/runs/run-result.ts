import { formatUnitFailure } from '@muster/core';
import type { ExecResult, UnitInvocation } from '@muster/core';
import type { SavedRunState } from './run-notes.ts';

/**
 * Derives the result of a `musterctl run` from what systemd knows.
 * @param end - null if systemd knows of no start
 * @param seen - whether no start can have been missed (`isWatched`), the program was executed
 * (`isExecuted`), and the service is no longer active (`isDown`)
 */
export function deriveRunResult(
  { service, kind, stopped: ordered }: SavedRunState,
  end: UnitInvocation | null,
  seen: Readonly<Record<'isWatched' | 'isExecuted' | 'isDown', boolean>>,
): ExecResult {
  const notStarted = (why: string): ExecResult => ({
    type: 'not-started',
    reason: `${service} did not start (${why}): see journalctl -u ${service} on its machine`,
  });
  if (end === null && !seen.isWatched)
    return { type: 'unknown', reason: `systemd no longer knows how ${service} has ended` };
  if (end === null || end.result === 'exec-condition')
    return notStarted(ordered ? 'it was stopped' : 'a condition, dependency or start limit');
  const { exit } = end;
  const result = end.result ?? 'success';
  const status = exit?.status ?? 0;
  // Any exit status counts as a start, since a command's own 217 looks like systemd's failure.
  if (exit === null && !seen.isExecuted)
    return notStarted(formatUnitFailure(service, result, exit));
  if (exit === null && kind !== 'job')
    return { type: 'unknown', reason: `systemd has no exit status of ${service}` };
  const stopped = ordered ?? (result === 'timeout' && kind !== 'job' ? 'timeout' : undefined);
  const why = stopped === undefined ? {} : { stopped };
  if (exit !== null && exit.code !== 'exited') return { type: 'exited', exit, ...why };
  // The service stays active after a real success, so it was stopped. Many exit with 0 on SIGTERM.
  if (
    kind !== 'job' &&
    seen.isDown &&
    stopped === undefined &&
    (result === 'success' || status === 0)
  )
    return {
      type: 'unknown',
      reason: `systemd has stopped ${service}, perhaps before it was done`,
    };
  // A unit can declare another status a success, and a job can fail after its main process.
  const shown = result === 'success' && stopped === undefined ? 0 : status;
  const hasFailed = kind === 'job' && result !== 'success' && status === 0;
  return { type: 'exited', exit: { code: 'exited', status: hasFailed ? 1 : shown }, ...why };
}
