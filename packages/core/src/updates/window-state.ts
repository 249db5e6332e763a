import type { Period, UpdateGroup } from '../model/update.ts';
import { localTime, parseWindow, periodAt } from './window.ts';

export interface WindowState {
  readonly isOpen: boolean;
  /** The current period, or else the next one. Null if the group has no valid window. */
  readonly period: Period | null;
  /** A description such as `open until Sat 06:00 (Europe/Berlin)`. */
  readonly text: string;
}

/** A cache, because time zones are slow to compute and the leader asks in each pass. */
const known = new WeakMap<UpdateGroup, Period & { readonly state: WindowState }>();

/** Evaluates a group's reboot window. One that cannot be parsed, as with old tzdata, is closed. */
export function windowState(group: UpdateGroup, at: number): WindowState {
  if (group.window === undefined) return { isOpen: true, period: null, text: 'always open' };
  const last = known.get(group);
  if (last !== undefined && last.start <= at && at < last.end) return last.state;
  const window = parseWindow(group.window);
  if (typeof window === 'string') return { isOpen: false, period: null, text: `closed: ${window}` };
  const period = periodAt(window, at);
  const isOpen = period.start <= at;
  const end = isOpen ? period.end : period.start;
  const state = {
    isOpen,
    period,
    text: `${isOpen ? 'open' : 'closed'} until ${localTime(window, end)}`,
  };
  known.set(group, { start: at, end, state });
  return state;
}
