import type { ApiClient } from '@muster/client';
import type { MachineBody, StatesBody, UnitBody } from '@muster/protocol';
import type { Context } from '../connection/context.ts';
import { machineLabels } from '../output/machine-label.ts';
import { chosenMachines, machinesFor, statesOf } from './list-filters.ts';
import type { FilterOptions } from './list-filters.ts';
import { chooseColumns } from './list.ts';
import type { Columns, ListOptions } from './list.ts';
import { emptyRow, unitColumns, unitRows } from './unit-rows.ts';
import type { UnitRow } from './unit-rows.ts';

export interface UnitListOptions extends ListOptions, FilterOptions {
  readonly all?: boolean;
  readonly watch?: boolean;
}

export interface UnitListRequest {
  /** Unit names and patterns; empty for all units. */
  readonly args: readonly string[];
  readonly options: UnitListOptions;
}

/** The data that a list needs besides the states. */
export interface OtherBodies {
  readonly machines: readonly MachineBody[];
  /** null if the list does not need them. */
  readonly units: readonly UnitBody[] | null;
}

/** A list of unit states with the arguments and options of one command line. */
export interface ListOfStates<T> {
  readonly others: (client: ApiClient) => Promise<OtherBodies>;
  readonly select: (
    states: StatesBody,
    others: OtherBodies,
  ) => { readonly columns: Columns<T>; readonly items: readonly T[] };
  /** Identifies an item while its other fields change. */
  readonly keyOf: (item: T) => string;
  /** Returns the item that --watch shows once for an item that has disappeared. */
  readonly goneOf: (item: T) => T;
}

export const unitFields = Object.keys(
  unitColumns(() => '', { output: 'table', legend: true }).cells,
);

/** Lists units with one row for each machine that has the unit. */
export class UnitList implements ListOfStates<UnitRow> {
  readonly #context: Context;
  readonly #args: readonly string[];
  readonly #options: UnitListOptions;
  readonly #states: ReadonlySet<string> | null;
  readonly #showsMachines: boolean;
  /**
   * Programs that read the list rely on a machine in each row. They get pending units only on
   * request.
   */
  readonly #showsPending: boolean;

  /** @throws {UsageError} */
  constructor(context: Context, { args, options }: UnitListRequest) {
    const defaultColumns = unitColumns(() => '', options);
    const shown = chooseColumns(defaultColumns, options, context.programName);
    this.#context = context;
    this.#args = args;
    this.#options = options;
    this.#states = statesOf(options);
    this.#showsMachines = shown.includes('machine');
    const isForPeople = options.output === 'table' || options.output === 'wide';
    const isAskedFor = options.all === true || this.#states?.has('pending') === true;
    this.#showsPending = context.programName !== 'fleetctl' && (isForPeople || isAskedFor);
  }

  readonly others = async (client: ApiClient): Promise<OtherBodies> => {
    const [machines, units] = await Promise.all([
      machinesFor(client, this.#showsMachines, this.#options),
      this.#options.all === true ? client.units() : null,
    ]);
    return { machines, units };
  };

  readonly select = (
    { states, pending }: StatesBody,
    { machines, units }: OtherBodies,
  ): { columns: Columns<UnitRow>; items: readonly UnitRow[] } => {
    const items = unitRows(
      { states, units, pending: this.#showsPending ? pending : [] },
      {
        args: this.#args,
        machines: chosenMachines(this.#options, machines),
        states: this.#states,
      },
    );
    const machineOf = machineLabels(machines, this.#options.full === true);
    // With --watch the header is printed only once, so it has the column from the beginning.
    const hasFailures =
      this.#options.watch === true ||
      items.some(({ failure, pending: why }) => failure !== null || why !== undefined);
    const showsFailures = hasFailures && this.#context.programName !== 'fleetctl';
    return { columns: unitColumns(machineOf, this.#options, showsFailures), items };
  };

  readonly keyOf = ({ unit, machine }: UnitRow): string => `${unit} ${machine}`;

  readonly goneOf = ({ unit, machine }: UnitRow): UnitRow => {
    return { ...emptyRow(unit, machine), subState: 'gone' };
  };
}
