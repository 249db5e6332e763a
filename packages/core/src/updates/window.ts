import type { TimeInterval, UpdateGroup } from '../model/update.ts';
import { tryOrNull } from '../runtime/errors.ts';
import { parseTimeSpan } from '../text/time-span.ts';

/** A time of the week or of the day in which updates may reboot machines. */
interface UpdateWindow {
  /** The weekdays on which the window opens, where 0 is Sunday. */
  readonly days: ReadonlySet<number>;
  /** The local time at which the window opens, in ms after midnight. */
  readonly opensMs: number;
  /** The duration of the window in elapsed time, regardless of daylight saving changes. */
  readonly lengthMs: number;
  readonly timeZone: string;
  /** Returns how far the local time is ahead of UTC at a moment, in ms. */
  readonly offsetAt: (at: number) => number;
}

const dayNames = ['sunday', 'monday', 'tuesday', 'wednesday', 'thursday', 'friday', 'saturday'];
const minuteMs = 60_000;
const dayMs = 86_400_000;

/**
 * Parses `[DAYS] HH:MM/LENGTH [TIME-ZONE]`. Without days it is daily, and without a zone in UTC.
 * @returns the problem, as a phrase, if the text is no window
 */
export function parseUpdateWindow(text: string): UpdateWindow | string {
  const [, dayList, hour, minute, length = '', timeZone = 'UTC'] =
    /^(?:([a-z,.-]+) +)?([01]?\d|2[0-3]):([0-5]\d)\/(\S+)(?: +(\S+))?$/i.exec(text.trim()) ?? [];
  if (hour === undefined) return 'it has to look like "Sat 02:00/4h Europe/Berlin"';
  const days = parseDays(dayList ?? 'Sun..Sat');
  if (days === null) return 'its days have to look like Sat, Sat,Sun or Mon..Fri';
  const lengthMs = Math.round(parseTimeSpan(length) ?? 0);
  if (lengthMs < minuteMs || lengthMs > 7 * dayMs)
    return 'its length has to be between 1min and 7d';
  const offsetAt = offsetsOf(timeZone);
  if (offsetAt === null)
    return 'its time zone is not known; `timedatectl list-timezones` has the names';
  const opensMs = (Number(hour) * 60 + Number(minute)) * minuteMs;
  return { days, opensMs, lengthMs, timeZone, offsetAt };
}

/** Returns the period that is open at this time, or else the next one. */
export function currentOrNextWindow(window: UpdateWindow, at: number): TimeInterval {
  const { days, opensMs, lengthMs, offsetAt } = window;
  const today = Math.floor((at + offsetAt(at)) / dayMs) * dayMs;
  for (let day = today - 8 * dayMs; ; day += dayMs) {
    if (!days.has(new Date(day).getUTCDay())) continue;
    const start = momentOf(window, day + opensMs);
    if (start + lengthMs > at) return { start, end: start + lengthMs };
  }
}

/** Returns the day and the time in the window's zone: `Sat 06:00 (Europe/Berlin)`. */
function localTime({ offsetAt, timeZone }: UpdateWindow, at: number): string {
  const local = new Date(at + offsetAt(at));
  return `${local.toUTCString().slice(0, 3)} ${local.toISOString().slice(11, 16)} (${timeZone})`;
}

/**
 * Converts a local time to the first moment at which local clocks show it or a later time. That
 * handles times that daylight saving skips or repeats.
 */
function momentOf({ offsetAt }: UpdateWindow, local: number): number {
  let at = local - Math.max(offsetAt(local - dayMs), offsetAt(local + dayMs));
  while (at + offsetAt(at) < local) at += minuteMs;
  return at;
}

function parseDays(list: string): Set<number> | null {
  const days = new Set<number>();
  for (const range of list.toLowerCase().split(',')) {
    const [first = -1, last = first, ...more] = range.split(/\.\.|-/).map((word) => {
      return dayNames.findIndex((name) => word === name || word === name.slice(0, 3));
    });
    if (first < 0 || last < 0 || more.length > 0) return null;
    for (let i = 0; i <= (last - first + 7) % 7; i += 1) days.add((first + i) % 7);
  }
  return days;
}

/**
 * Returns a function for the time zone's UTC offset, or null if the zone is unknown. Temporal would
 * refuse names such as `JST` and `PST`, which a stored window may have.
 */
function offsetsOf(timeZone: string): UpdateWindow['offsetAt'] | null {
  if (timeZone === 'UTC') return () => 0;
  return tryOrNull(() => {
    const format = new Intl.DateTimeFormat('en-US', { timeZone, timeZoneName: 'longOffset' });
    return (at: number) => {
      const [, sign = '+', hours = 0, minutes = 0] =
        /GMT(.)(\d\d):(\d\d)/.exec(format.format(at)) ?? [];
      return (sign === '+' ? 1 : -1) * (Number(hours) * 60 + Number(minutes)) * minuteMs;
    };
  });
}

interface WindowState {
  readonly isOpen: boolean;
  /** The current period, or else the next one. Null if the group has no valid window. */
  readonly period: TimeInterval | null;
  /** A description such as `open until Sat 06:00 (Europe/Berlin)`. */
  readonly text: string;
}

/** A cache, because time zones are slow to compute and the leader asks in each pass. */
const known = new WeakMap<UpdateGroup, TimeInterval & { readonly state: WindowState }>();

/** Evaluates a group's reboot window. One that cannot be parsed, as with old tzdata, is closed. */
export function rebootWindowState(group: UpdateGroup, at: number): WindowState {
  if (group.window === undefined) return { isOpen: true, period: null, text: 'always open' };
  const last = known.get(group);
  if (last !== undefined && last.start <= at && at < last.end) return last.state;
  const window = parseUpdateWindow(group.window);
  if (typeof window === 'string') return { isOpen: false, period: null, text: `closed: ${window}` };
  const period = currentOrNextWindow(window, at);
  const isOpen = period.start <= at;
  const end = isOpen ? period.end : period.start;
  const text = `${isOpen ? 'open' : 'closed'} until ${localTime(window, end)}`;
  const state = { isOpen, period, text };
  known.set(group, { start: at, end, state });
  return state;
}

/** Returns when the group's window opens for the next time. Without a window, that is at once. */
export function nextWindowStart(group: UpdateGroup | undefined, at: number): number {
  const window = parseUpdateWindow(group?.window ?? '');
  if (typeof window === 'string') return at;
  const { start, end } = currentOrNextWindow(window, at);
  // Periods of more than a day can overlap.
  return start > at ? start : Math.max(end, currentOrNextWindow(window, end).start);
}
