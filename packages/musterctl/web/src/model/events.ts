import { conditionOf } from '@muster/core/status/condition';
import { needsAttention } from '@muster/core/status/failure-phrases';
import { templateOrName } from '@muster/core/unit-file/unit-name';
import type { EventBody } from '@muster/protocol/schemas/event';
import { formatNumber, isTemplate } from './text.ts';

/** The fields of an event that the page keeps. */
export interface EventEntry extends Pick<
  EventBody,
  'id' | 'revision' | 'time' | 'unit' | 'machine' | 'text'
> {
  /** The filter category: problems, user requests, scheduler decisions, or routine follow-ups. */
  readonly kind: 'wrong' | 'people' | 'decided' | 'routine';
  /** The description without unit and machine. Events with the same one can share a line. */
  readonly what: string;
  /** The name of the secret that the event has set. */
  readonly secret?: string;
  /** The event's time, or else its arrival time or the time of the next event. */
  at: number | null;
}

export const minuteMs = 60_000;
export const epochMinuteOf = (time: number | null): number => Math.floor((time ?? 0) / minuteMs);

const wrongTypes = [
  'unit-unhealthy',
  'change-failed',
  'brake-on',
  'rebalance-failed',
  'reboot-problem',
  'record-corrupt',
];
const routineTypes = ['unit-reassigned', 'unit-withdrawn', 'unit-healthy'];

/** Converts an API event. `arrival` is when it was received, or null if it is from history. */
export function toEventEntry(event: EventBody, arrival: number | null): EventEntry {
  const { id, revision, time, unit, machine } = event;
  const described = { text: textOf(event), kind: kindOf(event), what: whatOf(event) };
  const secret = event.type === 'credential-set' && { secret: event.details.name };
  return { id, revision, time, unit, machine, ...described, ...secret, at: time ?? arrival };
}

/** Rewrites machine events without the host name, because the page shows ids as host names. */
function textOf({ type, machine, reason, text }: EventBody): string {
  if (type === 'machine-joined') return `machine ${machine} joined`;
  return type === 'machine-left' ? `machine ${machine} is gone: ${reason}` : text;
}

function kindOf(event: EventBody): EventEntry['kind'] {
  const { type, by } = event;
  if (event.type === 'unit-state') {
    const { to } = event.details;
    // The event lacks the desired state, so a clean exit is never classified as wrong.
    const isWrong = to !== null && needsAttention({ ...to, condition: conditionOf(to, null) });
    return isWrong || to?.result === 'dependency' ? 'wrong' : 'routine';
  }
  const isLost = event.type === 'machine-left' && event.details.from?.isShuttingDown !== true;
  if (isLost || wrongTypes.includes(type)) return 'wrong';
  if (by !== null) return 'people';
  return routineTypes.includes(type) ? 'routine' : 'decided';
}

function whatOf(event: EventBody): string {
  const why = event.reason === null ? '' : `: ${event.reason}`;
  if (event.type === 'unit-state')
    return `${event.details.to?.activeState ?? 'no longer there'}${why}`;
  // Use only the check's result. Its target names the machine, and would prevent grouping.
  if (event.type === 'unit-unhealthy')
    return `unhealthy: ${event.details.to?.check?.fault?.answer ?? 'the health check fails'}`;
  if (event.type === 'unit-healthy') return 'the health check passes';
  if (event.type === 'unit-submitted')
    return `submitted, to be ${event.details.to?.desiredState}, by ${event.by}`;
  if (event.type === 'unit-changed') return `${changeOf(event.details)}, by ${event.by}`;
  if (event.type === 'unit-destroyed')
    return event.by === null ? 'destroyed' : `destroyed by ${event.by}`;
  // Omit the placement reason, which can name other instances and would prevent grouping.
  if (event.type === 'unit-assigned') return 'placed';
  if (event.type === 'unit-reassigned') return event.reason ?? changeOf(event.details);
  if (event.type === 'unit-withdrawn') return `taken off their machines${why}`;
  if (event.type === 'home-changed') return 'their pinned machine has changed';
  if (event.type === 'machine-joined') return 'joined';
  return event.id;
}

interface UnitChange {
  readonly changed: readonly string[];
  readonly to: { readonly desiredState: string } | null;
}

function changeOf({ changed, to }: UnitChange): string {
  if (changed.includes('hash')) return 'other content';
  const isRestart = to?.desiredState === 'launched' && changed.includes('restarts');
  return isRestart ? 'to be restarted' : `to be ${to?.desiredState}`;
}

/** Gives each event without a time the time of the next event, usually its consequence. */
export function fillMissingEventTimes(entries: readonly EventEntry[]): void {
  let next: number | null = null;
  for (const entry of entries.toReversed()) next = entry.at ??= next;
}

export interface GroupedEventLine {
  /** The newest event of the line. */
  readonly entry: EventEntry;
  readonly text: string;
}

/** Groups events into lines, newest first. Similar events of instances in one minute are merged. */
export function groupEventsIntoLines(
  entries: readonly EventEntry[],
  limit: number,
): GroupedEventLine[] {
  const folds: { entry: EventEntry; units: Set<string | null>; copies: Set<string> }[] = [];
  const open = new Map<string, (typeof folds)[number]>();
  for (const entry of entries.toReversed()) {
    const unit = entry.unit ?? '';
    // A template has a line of its own, because it is not one of its instances.
    const key = `${templateOrName(unit)} ${isTemplate(unit)} ${entry.what}`;
    const copy = `${entry.unit} ${entry.machine}`;
    let fold = open.get(key);
    if (fold === undefined || fold.copies.has(copy) || !isNear(fold.entry, entry)) {
      const last = folds[limit - 1];
      if (last !== undefined && !isNear(last.entry, entry)) break;
      if (last !== undefined) continue;
      fold = { entry, units: new Set(), copies: new Set() };
      folds.push(fold);
      open.set(key, fold);
    }
    fold.units.add(entry.unit);
    fold.copies.add(copy);
  }
  return folds.map(({ entry, units, copies }) => ({
    entry,
    text: foldedText(entry, units.size, copies.size),
  }));
}

function isNear(a: EventEntry, b: EventEntry): boolean {
  return Math.abs((a.at ?? 0) - (b.at ?? 0)) < minuteMs;
}

function foldedText({ unit, text, what }: EventEntry, units: number, copies: number): string {
  if (copies === 1) return text;
  if (unit === null) return `${formatNumber(copies)} machines ${what}`;
  return units === 1
    ? `${unit} on ${formatNumber(copies)} machines: ${what}`
    : `${formatNumber(units)} instances of ${templateOrName(unit)}: ${what}`;
}
