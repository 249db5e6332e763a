import type { Systemd, TimerSettings } from '@muster/core/interfaces/systemd';
import type { TimerCatchUp } from '@muster/core/model/timer';
import type { ClockAndLog } from '@muster/core/runtime/log';
import type { UnitInput } from '../decide/unit-task.ts';

interface Options extends ClockAndLog {
  readonly systemd: Pick<Systemd, 'timers'>;
}

/** Returns the settings that the assignments ask for. Other timers keep theirs until they are gone. */
export function timerSettingsOf(inputs: readonly UnitInput[]): TimerSettings[] {
  return inputs
    .filter(({ unit, assignment, kept }) => unit.endsWith('.timer') && assignment && !kept)
    .map(({ unit, assignment }) => ({
      name: unit,
      needsLease: assignment?.needsLease === true,
      addsPersistent: (assignment?.catchUp?.limitMs ?? 0) > 0,
    }));
}

/**
 * Saves the runs that a timer has missed, just before it starts. systemd fires once for all times
 * since the stamp, so the stamp is raised if they are all too late. It is safe to repeat.
 */
export async function recordMissedRuns(
  { systemd: { timers }, clock, log }: Options,
  unit: string,
  { since, limitMs = Infinity }: TimerCatchUp,
): Promise<void> {
  const after = Math.max(since, timers.stamp(unit) ?? 0);
  if (after === 0) return;
  const times = await timers.dueTimes(unit, after);
  if (times === null) return log.warn({ unit }, 'missed runs are unknown without systemd-analyze');

  const until = Math.floor(clock.now());
  const [from = Infinity, second = Infinity] = times;
  if (from > until) return;
  const earliest = until - limitMs;
  const [recent = Infinity] =
    from > earliest ? [from] : ((await timers.dueTimes(unit, earliest)) ?? []);
  const isMadeUp = recent <= until;
  if (isMadeUp && second > until) return;

  const missed = { from, until, isMadeUp };
  log.warn({ unit, ...missed }, 'a timer has missed runs');
  // The raised stamp erases the evidence, so it comes last.
  await timers.saveMissed(unit, missed);
  if (!isMadeUp) await timers.raiseStamp(unit, until);
}
