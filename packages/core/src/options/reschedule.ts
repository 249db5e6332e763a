import { formatTimeSpan, parseTimeSpan } from '../text/time-span.ts';
import type { UnitFileFindings } from '../unit-file/findings.ts';

/** The retry policy for moving a failed unit to another machine once systemd has given up. */
export interface ReschedulePolicy {
  /** The delay after the first failure. It doubles with each further one, up to `maxDelayMs`. */
  readonly delayMs: number;
  readonly maxDelayMs: number;
  /** The highest number of attempts. Can be Infinity. */
  readonly limit: number;
  /** When the unit has been up for this long, earlier failures no longer count. */
  readonly resetMs: number;
}

const defaults: ReschedulePolicy = {
  delayMs: 30_000,
  maxDelayMs: 15 * 60_000,
  limit: 5,
  resetMs: 10 * 60_000,
};

/** With a shorter delay, a unit that always fails would make the leader write constantly. */
const minSpanMs = 1_000;

const spans = {
  RescheduleDelaySec: 'delayMs',
  RescheduleMaxDelaySec: 'maxDelayMs',
  RescheduleResetSec: 'resetMs',
} as const;

export const rescheduleOptionNames = [
  'Reschedule',
  ...(Object.keys(spans) as (keyof typeof spans)[]),
  'RescheduleLimit',
] as const;

/** Parses the `Reschedule…=` options. `valueOf` returns an option's last value, or null. */
export function readReschedule(valueOf: (option: string) => string | null): UnitFileFindings & {
  /** Null if a failed unit stays on its machine. */
  readonly reschedule: ReschedulePolicy | null;
} {
  const problems: string[] = [];
  const mode = valueOf('Reschedule');
  if (mode !== null && mode !== 'never' && mode !== 'on-failure') {
    problems.push(`Reschedule=${mode} is neither never nor on-failure`);
  }
  const read: Record<string, number> = {};
  for (const [option, field] of Object.entries(spans)) {
    const text = valueOf(option);
    const ms = text === null ? null : parseTimeSpan(text);
    if (text === null) continue;
    if (ms === null) problems.push(`${option}=${text} is not a time span, such as 30s or 5min`);
    else if (ms < minSpanMs) {
      problems.push(`${option}=${text} is too short; the least is ${formatTimeSpan(minSpanMs)}`);
    } else read[field] = ms;
  }
  const limit = valueOf('RescheduleLimit');
  if (limit === 'infinity') read['limit'] = Infinity;
  else if (limit !== null && /^\d{1,6}$/.test(limit)) read['limit'] = Number(limit);
  else if (limit !== null) {
    problems.push(`RescheduleLimit=${limit} is neither a number of attempts nor infinity`);
  }
  if (mode === 'on-failure') {
    const chosen = { ...defaults, ...read };
    const maxDelayMs = Math.max(chosen.delayMs, chosen.maxDelayMs);
    return { reschedule: { ...chosen, maxDelayMs }, problems, warnings: [] };
  }
  const idle = rescheduleOptionNames.filter(
    (each) => each !== 'Reschedule' && valueOf(each) !== null,
  );
  const warnings = idle.map((option) => `${option} has no effect without Reschedule=on-failure`);
  return { reschedule: null, problems, warnings };
}

/** Returns the delay before the next attempt, given the number of earlier attempts. */
export function rescheduleDelayMs(
  { delayMs, maxDelayMs }: ReschedulePolicy,
  attempts: number,
): number {
  return Math.min(maxDelayMs, delayMs * 2 ** Math.min(30, attempts));
}
