import type { ApiClient } from '@muster/client';
import type { StatesBody } from '@muster/protocol';
import type { Context } from '../connection/context.ts';
import { machineLabels } from '../output/machine-label.ts';
import { chosenMachines, machinesFor, statesOf } from './list-filters.ts';
import { chooseColumns } from './list.ts';
import type { Columns } from './list.ts';
import { selectUnits } from '../units/select-units.ts';
import { emptyGroup, groupColumns, groupNameOf, groupsOf } from './unit-groups.ts';
import type { UnitGroup } from './unit-groups.ts';
import type { ListOfStates, OtherBodies, UnitListRequest } from './unit-list.ts';
import { unitRows } from './unit-rows.ts';

export const groupFields = Object.keys(groupColumns(() => '', false).cells);

/**
 * Lists each template with its instances in one row, and each other unit in a row of its own.
 * Filters select the rows that have a matching unit. The counts of a row always include all its
 * units.
 */
export class GroupList implements ListOfStates<UnitGroup> {
  readonly #args: readonly string[];
  readonly #options: UnitListRequest['options'];
  readonly #states: ReadonlySet<string> | null;
  readonly #showsMachines: boolean;

  /** @throws {UsageError} */
  constructor({ programName }: Context, { args, options }: UnitListRequest) {
    const shown = chooseColumns(
      groupColumns(() => '', false),
      options,
      programName,
    );
    this.#args = args;
    this.#options = options;
    this.#states = statesOf(options);
    this.#showsMachines = shown.includes('places');
  }

  readonly others = async (client: ApiClient): Promise<OtherBodies> => {
    const [machines, units] = await Promise.all([
      machinesFor(client, this.#showsMachines, this.#options),
      client.units(),
    ]);
    return { machines, units };
  };

  readonly select = (
    states: StatesBody,
    { machines, units }: OtherBodies,
  ): { columns: Columns<UnitGroup>; items: readonly UnitGroup[] } => {
    const rows = unitRows(
      { ...states, units },
      { args: [], machines: chosenMachines(this.#options, machines), states: this.#states },
    );
    const chosen = this.#chosen(rows.map(({ unit }) => unit));
    const items = [...groupsOf(units ?? [], states).values()].filter(({ group }) =>
      chosen.has(group),
    );
    const machineOf = machineLabels(machines, this.#options.full === true);
    const showsFailures =
      this.#options.watch === true || items.some(({ failure }) => failure !== null);
    return { columns: groupColumns(machineOf, showsFailures), items };
  };

  readonly keyOf = ({ group }: UnitGroup): string => group;

  readonly goneOf = ({ group }: UnitGroup): UnitGroup => emptyGroup(group);

  /** Returns the groups that the arguments select, by their own names or those of their units. */
  #chosen(units: readonly string[]): ReadonlySet<string> {
    const names = new Set(units.flatMap((unit) => [unit, groupNameOf(unit)]));
    if (this.#args.length === 0) return names;
    const named = selectUnits(
      this.#args,
      [...names].map((name) => ({ name })),
    ).units;
    return new Set(named.map(({ name }) => groupNameOf(name)));
  }
}
