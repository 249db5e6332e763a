import { keptCopyNote } from '@muster/core/recovery/restore';
import { processActivityOf, isDown } from '@muster/core/status/activity';
import { isServing } from '@muster/core/status/condition';
import { healthCheckNote } from '@muster/core/status/failure-phrases';
import { compareByCodeUnit } from '@muster/project-files/directory/file-names';
import type { UnitStatesBody, UnitBody, UnitStateBody } from '@muster/protocol/bodies';
import type { TableCell } from '@muster/cli-base/output/table';
import { filterByUnit } from '../units/select-units.ts';
import type { Columns, ListOptions } from './list.ts';

/**
 * A row of list-units. It is a unit's state on a machine. If there is no state yet, its fields are
 * null.
 */
export type UnitRow = {
  readonly [K in keyof UnitStateBody]: K extends 'unit' | 'isCurrent' | 'check'
    ? UnitStateBody[K]
    : UnitStateBody[K] | null;
} & {
  /** The reason why the unit waits for a machine; absent if it does not wait. */
  readonly pending?: string;
};

type Pending = UnitStatesBody['pending'];

/** The filters of list-units. */
interface UnitRowFilter {
  /** Unit names and patterns; empty for all units. */
  readonly args: readonly string[];
  /** Machine ids; null for all machines. */
  readonly machines: ReadonlySet<string> | null;
  /** Load, active or sub states, `unhealthy`, `kept` or `pending`; null for all states. */
  readonly states: ReadonlySet<string> | null;
}

interface UnitRowInputs {
  readonly states: readonly UnitStateBody[];
  /** If present, wanted units without a state get a row as well. */
  readonly units: readonly UnitBody[] | null;
  /** The units that wait for a machine; empty if the list does not show them. */
  readonly pending: Pending;
}

/** Returns the matching rows, sorted by unit and machine. */
export function unitRows(
  { states, units, pending }: UnitRowInputs,
  { args, machines, states: wanted }: UnitRowFilter,
): readonly UnitRow[] {
  const rows =
    units === null && pending.length === 0 ? states : withMissing(states, units ?? [], pending);
  return filterByUnit(args, rows, ({ unit }) => unit).filter(
    (row) =>
      (machines === null || (row.machine !== null && machines.has(row.machine))) &&
      (wanted === null || wordsOf(row).some((word) => wanted.has(word))),
  );
}

/** Returns the words that --state is compared with. */
function wordsOf({ loadState, activeState, subState, pending, check, kept }: UnitRow): string[] {
  const words = [loadState, activeState, subState].filter((state) => state !== null);
  if (check?.status === 'failing') words.push('unhealthy');
  if (kept != null) words.push('kept');
  return pending === undefined ? words : [...words, 'pending'];
}

/** Returns a row without a state. @param machine - null if the unit has no machine yet */
export function emptyUnitRow(unit: string, machine: string | null): UnitRow {
  return {
    unit,
    machine,
    condition: null,
    loadState: null,
    activeState: null,
    subState: null,
    result: null,
    exit: null,
    flapping: null,
    problem: null,
    failure: null,
    since: null,
    hash: null,
    isCurrent: false,
  };
}

function withMissing(
  states: readonly UnitStateBody[],
  units: readonly UnitBody[],
  pending: Pending,
): UnitRow[] {
  const rows = new Map<string, UnitRow>();
  const add = (row: UnitRow): void => {
    const key = `${row.unit} ${row.machine ?? ''}`;
    if (!rows.has(key)) rows.set(key, row);
  };
  for (const state of states) add(state);
  for (const { unit, machine, reason } of pending) {
    add({ ...emptyUnitRow(unit, machine), pending: reason });
  }
  for (const { name, desiredState, machines } of units) {
    if (desiredState === 'inactive') continue;
    const places = machines.filter(({ role }) => role === 'holder');
    if (places.length === 0) add(emptyUnitRow(name, null));
    for (const { machine } of places) add(emptyUnitRow(name, machine));
  }
  return [...rows.values()].sort(
    (a, b) =>
      compareByCodeUnit(a.unit, b.unit) || compareByCodeUnit(a.machine ?? '', b.machine ?? ''),
  );
}

/**
 * @param showsFailures - whether the default columns include `failure`. Like JOB in systemctl, the
 *   column appears only if a row needs it.
 */
export function unitColumns(
  machineOf: (id: string) => string,
  { full }: Pick<ListOptions, 'full'>,
  showsFailures = false,
): Columns<UnitRow> {
  return {
    cells: {
      unit: ({ unit }) => unit,
      machine: ({ machine }) => (machine === null ? '-' : machineOf(machine)),
      load: ({ loadState }) => loadState ?? '-',
      active: activeCell,
      sub: ({ subState }) => subState ?? '-',
      hash: ({ hash }) => (full === true ? hash : hash?.slice(0, 7)) ?? '-',
      result: ({ result }) => result ?? '-',
      since: ({ since }) => (since === null ? '-' : new Date(since).toISOString()),
      exit: ({ exit }) => exit?.text ?? '-',
      failure: (row) => failureColumnText(row) ?? '-',
      problem: ({ problem }) => problem ?? '-',
    },
    normal: ['unit', 'machine', 'active', 'sub', ...(showsFailures ? ['failure'] : [])],
    wide: ['unit', 'machine', 'load', 'active', 'sub', 'result', 'hash', 'since', 'failure'],
    nameOf: ({ unit }) => unit,
  };
}

/** Returns the text for the `failure` column, or null if there is nothing to report. */
export function failureColumnText(row: UnitRow): string | null {
  return row.failure ?? row.pending ?? healthCheckNote(row) ?? (row.kept ? keptCopyNote : null);
}

/** Like `isServing`, but also false if a health check fails that is only advisory. */
export function isServingAndHealthy(
  state: Pick<UnitStateBody, 'activeState' | 'subState' | 'check'>,
): boolean {
  return isServing(state) && state.check?.status !== 'failing';
}

function activeCell(row: UnitRow): TableCell {
  const { activeState, subState, pending, check } = row;
  if (activeState === null)
    return pending === undefined ? '-' : { text: 'pending', colour: 'yellow' };
  const state = { ...row, activeState, subState: subState ?? '' };
  if (isServingAndHealthy(state)) return { text: activeState, colour: 'green' };
  if (processActivityOf(state) === 'stopped') return activeState;
  const isWrong = isDown(state) || check?.status === 'failing';
  return { text: activeState, colour: isWrong ? 'red' : 'yellow' };
}
