import { parseTimeSpan } from '../text/time-span.ts';
import { optionValues } from '../unit-file/parser.ts';
import type { UnitFile } from '../unit-file/parser.ts';

const dayMs = 86_400_000;
const weekdays = ['mon', 'tue', 'wed', 'thu', 'fri', 'sat', 'sun'];

/** The intervals of the shorthands in "Calendar Events" of systemd.time(7). */
const shorthands: ReadonlyMap<string, number> = new Map([
  ['minutely', 60_000],
  ['hourly', 3_600_000],
  ['daily', dayMs],
  ['weekly', 7 * dayMs],
  ['monthly', 31 * dayMs],
  ['quarterly', 92 * dayMs],
  ['semiannually', 183 * dayMs],
  ['yearly', 366 * dayMs],
  ['annually', 366 * dayMs],
]);

/** Estimates the average time between a timer's triggers in ms. Infinity if it does not repeat. */
export function timerIntervalMs(file: UnitFile): number {
  const values = (option: string) => optionValues(file, 'Timer', option);
  const spans = [...values('OnUnitActiveSec'), ...values('OnUnitInactiveSec')].map(parseTimeSpan);
  const intervals = [...spans, ...values('OnCalendar').map(calendarIntervalMs)];
  return Math.min(...intervals.map((ms) => (ms !== null && ms > 0 ? ms : Infinity)));
}

/** Returns NaN for an expression that it does not understand, and Infinity for one with a year. */
function calendarIntervalMs(expression: string): number {
  const words = expression.toLowerCase().split(/\s+/);
  const shorthand = shorthands.get(words[0] ?? '');
  if (shorthand !== undefined) return shorthand;
  const days = words.find((word) => weekdays.includes(word.slice(0, 3)));
  const date = words.find((word) => /^[\d*][^:]*[-~]/.test(word));
  const time = words.find((word) => word.includes(':'));
  if ((days ?? date ?? time) === undefined) return NaN;
  const [day = '*', month = '*', year = '*'] = date?.split(/[-~]/).reverse() ?? [];
  if (year !== '*') return Infinity;
  const [hour = '0', minute = '0', second = '0'] = time?.split(':') ?? [];
  const numberedDays = (days ?? '*')
    .replaceAll('-', '..')
    .replaceAll(/[a-z]+/g, (name) => String(weekdays.indexOf(name.slice(0, 3))));
  const shareOfDays =
    (countValues(numberedDays, 0, 6) / 7) *
    (countValues(day, 1, 31) / 31) *
    (countValues(month, 1, 12) / 12);
  const timesPerDay =
    countValues(hour, 0, 23) * countValues(minute, 0, 59) * countValues(second, 0, 59);
  return Math.round(dayMs / timesPerDay / shareOfDays);
}

/** Counts the values of a field such as `*`, `0/15` or `1,9..17`. */
function countValues(field: string, lowest: number, highest: number): number {
  let count = 0;
  for (const part of field.split(',').filter(Boolean)) {
    const [range = '', step] = part.split('/');
    const [from = NaN, to] = range === '*' ? [lowest, highest] : range.split('..').map(Number);
    const last = to ?? (step === undefined ? from : highest);
    count += Math.floor((last - from) / Number(step ?? 1)) + 1;
  }
  return count;
}
