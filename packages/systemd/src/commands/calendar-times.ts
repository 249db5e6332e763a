import { SystemdUnavailableError } from '@muster/core/runtime/errors';
import type { ManagerContext } from '../files/locations.ts';
import { commandTimeoutMs, runProgram } from '../programs/run-program.ts';

/** Each time is printed in the machine's zone, and again in UTC unless that zone has no offset. */
const utcTime = /^ *(?!.* form:).*: \w+ (\d{4}-\d\d-\d\d) (\d\d:\d\d:\d\d) (?:UTC|GMT|[+-]00)$/gm;

/**
 * Returns the next two times of any of these values of `OnCalendar=`, in ms since the epoch. Null
 * if systemd-analyze is not installed.
 */
export async function nextCalendarTimes(
  { env }: Pick<ManagerContext, 'env'>,
  expressions: readonly string[],
  after: number,
): Promise<number[] | null> {
  if (expressions.length === 0) return [];
  const options = ['--iterations=2', `--base-time=@${(after / 1000).toFixed(3)}`];
  const { status, errorCode, errorText, stdout } = await runProgram(
    ['systemd-analyze', 'calendar', ...options, '--', ...expressions],
    { env: { ...env, SYSTEMD_COLORS: '0', LC_ALL: 'C' }, timeoutMs: commandTimeoutMs },
  );
  if (errorCode === 'ENOENT') return null;
  if (status !== 0) throw new SystemdUnavailableError(`systemd-analyze has failed: ${errorText}`);
  const times = stdout.matchAll(utcTime).map(([, day, time]) => Date.parse(`${day}T${time}Z`));
  return [...new Set(times)].sort((a, b) => a - b).slice(0, 2);
}
