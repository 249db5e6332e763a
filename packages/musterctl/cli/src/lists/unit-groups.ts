import { processActivityOf } from '@muster/core/status/activity';
import { pluralize } from '@muster/core/text/quantities';
import { parseUnitName, templateOrName } from '@muster/core/unit-file/unit-name';
import type { UnitStatesBody, UnitBody } from '@muster/protocol/bodies';
import type { TableCell } from '@muster/cli-base/output/table';
import type { Columns } from './list.ts';
import { isServingAndHealthy } from './unit-rows.ts';

/**
 * All instances of a template, or a single unit that is not an instance. The numbers count units.
 * Each wanted unit counts as either `active`, `failed`, `pending` or `other`. Only a unit that
 * failed on one machine and waits for another counts twice.
 */
export interface TemplateSummary {
  readonly group: string;
  /** The number of units whose desired state is loaded or launched. */
  readonly wanted: number;
  /** The number of units that are active on all their machines and pass any health check. */
  readonly active: number;
  /** The number of units that have failed or are unhealthy on at least one machine. */
  readonly failed: number;
  /** How many of the `failed` units are unhealthy. Absent if there are none. */
  readonly unhealthy?: number;
  /** The number of units that are not on any present machine. */
  readonly pending: number;
  readonly other: number;
  /** The number of units whose desired state is inactive. */
  readonly inactive: number;
  /** The ids of the machines with active units. */
  readonly machines: readonly string[];
  /**
   * The reason why a unit is pending or, if none is, why one has failed; null if no reason is
   * known.
   */
  readonly failure: string | null;
}

type UnitStates = Pick<UnitStatesBody, 'states' | 'pending'>;

/** Returns all groups by name. Templates themselves are not counted. */
export function groupUnitsByTemplate(
  units: readonly UnitBody[],
  { states, pending }: UnitStates,
): ReadonlyMap<string, TemplateSummary> {
  const instances = units.filter(({ name }) => !parseUnitName(name).isTemplate);
  const unitsOf = Map.groupBy(instances, ({ name }) => templateOrName(name));
  const statesOf = Map.groupBy(states, ({ unit }) => templateOrName(unit));
  const pendingOf = Map.groupBy(pending, ({ unit }) => templateOrName(unit));
  const names = new Set([...unitsOf.keys(), ...statesOf.keys(), ...pendingOf.keys()]);
  const summaryOf = (name: string) =>
    templateSummary(name, unitsOf.get(name), statesOf.get(name), pendingOf.get(name));
  return new Map([...names].sort().map((name) => [name, summaryOf(name)]));
}

/** Counts the units of one group, which has none by default. */
export function templateSummary(
  group: string,
  units: readonly UnitBody[] = [],
  states: UnitStates['states'] = [],
  pending: UnitStates['pending'] = [],
): TemplateSummary {
  const wanted = new Set(
    units.filter(({ desiredState }) => desiredState !== 'inactive').map(({ name }) => name),
  );
  const own = states.filter(({ unit, isCurrent }) => isCurrent && wanted.has(unit));
  const sick = own.filter(({ check }) => check?.status === 'failing');
  const broken = [...own.filter((state) => processActivityOf(state) === 'failed'), ...sick];
  const failed = namesOf(broken);
  const down = namesOf(own.filter((state) => !isServingAndHealthy(state)));
  const up = own.filter(({ unit }) => !down.has(unit));
  const active = namesOf(up).size;
  const waiting = pending.filter(({ unit }) => wanted.has(unit));
  return {
    group,
    wanted: wanted.size,
    active,
    failed: failed.size,
    ...(sick.length === 0 ? {} : { unhealthy: namesOf(sick).size }),
    pending: waiting.length,
    other: Math.max(0, wanted.size - active - failed.size - waiting.length),
    inactive: units.length - wanted.size,
    machines: [...new Set(up.map(({ machine }) => machine))].sort(),
    failure: waiting[0]?.reason ?? broken.find(({ failure }) => failure !== null)?.failure ?? null,
  };
}

function namesOf(states: readonly { readonly unit: string }[]): Set<string> {
  return new Set(states.map(({ unit }) => unit));
}

/**
 * Describes the instances of a template in one line, such as
 * `web@.service: 3 of 5 instances are active, on 3 machines; 1 failed; 1 pending (no machine can
 * take it)`
 */
export function templateSummaryLine(
  template: string,
  units: readonly UnitBody[],
  unitStates: UnitStates,
): { readonly text: string; readonly areAllActive: boolean } {
  const group = groupUnitsByTemplate(units, unitStates).get(template) ?? templateSummary(template);
  const { wanted, active, failed, unhealthy = 0, pending, other, inactive, failure } = group;
  const where = active === 0 ? '' : `, on ${pluralize(group.machines.length, 'machine')}`;
  const parts = [
    `${active} of ${wanted} instances are active${where}`,
    ...(failed === unhealthy ? [] : [`${failed - unhealthy} failed`]),
    ...(unhealthy === 0 ? [] : [`${unhealthy} unhealthy`]),
    ...(pending === 0 ? [] : [`${pending} pending (${failure ?? ''})`]),
    ...(other === 0 ? [] : [`${other} not active`]),
    ...(inactive === 0 ? [] : [`${inactive} inactive as asked`]),
  ];
  return { text: `${template}: ${parts.join('; ')}`, areAllActive: active === wanted };
}

/** @param showsFailures - whether the default columns include `failure` */
export function templateSummaryColumns(
  machineOf: (id: string) => string,
  showsFailures: boolean,
): Columns<TemplateSummary> {
  const counts = ['wanted', 'active', 'failed', 'pending', 'machines'];
  return {
    cells: {
      group: ({ group }) => group,
      wanted: ({ wanted }) => String(wanted),
      active: ({ active, wanted }) => coloured(active, active < wanted ? 'yellow' : 'green'),
      failed: ({ failed }) => coloured(failed, 'red'),
      pending: ({ pending }) => coloured(pending, 'yellow'),
      other: ({ other }) => coloured(other, 'yellow'),
      inactive: ({ inactive }) => String(inactive),
      machines: ({ machines }) => String(machines.length),
      places: ({ machines }) => machines.map(machineOf).join(',') || '-',
      failure: ({ failure }) => failure ?? '-',
    },
    normal: ['group', ...counts, ...(showsFailures ? ['failure'] : [])],
    wide: ['group', ...counts, 'other', 'inactive', 'places', 'failure'],
    nameOf: ({ group }) => group,
  };
}

function coloured(count: number, colour: 'green' | 'yellow' | 'red'): TableCell {
  return count === 0 ? '0' : { text: String(count), colour };
}
