import { pluralize } from '@muster/core/text/quantities';
import type { AbsentMachineBody, BrakeBody, UnitBody } from '@muster/protocol/bodies';
import { hostNameOf, withHostNames } from './machine-label.ts';

/** The maximum number of units that are listed for a machine. */
const maxListedUnits = 10;

/** The text output of `musterctl brake`. */
export function brakeStatusLines(brake: BrakeBody, absent: readonly AbsentMachineBody[]): string[] {
  const since = brake.since === null ? '' : ` since ${new Date(brake.since).toISOString()}`;
  const reason = brake.reason === null ? '' : `, ${brake.reason}`;
  const machines = absent.map((machine) => `  ${absentLine(machine)}`);
  if (!brake.isOn) return [`Failover is not paused${since}${reason}.`, ...machines];
  return [
    `Failover is paused${since}${reason}: their units stay where they are.`,
    ...machines,
    '  It resumes when enough of them are back. If they are lost, "musterctl brake release" places their units elsewhere.',
  ];
}

/** The part of `musterctl status` about absent machines, and whether failover is stopped. */
export function absentMachineLines(
  brake: BrakeBody,
  absent: readonly AbsentMachineBody[],
): string[] {
  const [head = '', ...rest] = brakeStatusLines(brake, absent);
  if (brake.isOn) return [`  ${head}`, ...rest.map((line) => `  ${line}`)];
  if (absent.length === 0) return [];
  return ['  Machines that are down:', ...rest.map((line) => `  ${line}`)];
}

function absentLine({ id, units, isHeldBack, loss }: AbsentMachineBody): string {
  return [
    `${hostNameOf(id) ?? id}: ${countOf(units)}`,
    ...(isHeldBack ? ['held back'] : []),
    ...(loss === null ? [] : [lossText(loss)]),
  ].join(', ');
}

function lossText(loss: NonNullable<AbsentMachineBody['loss']>): string {
  const { isForgotten, hasShutDown, origin } = loss;
  if (isForgotten) return `is to be removed by ${origin.by}`;
  return hasShutDown === true ? 'shut down' : `accepted as lost by ${origin.by}`;
}

/** Lists the units of an absent machine that the operator is about to declare lost. */
export function lostMachineUnitLines(
  id: string,
  units: readonly Pick<UnitBody, 'name' | 'isGlobal' | 'home'>[],
): string[] {
  const named = units.slice(0, maxListedUnits).map(({ name, isGlobal, home }) => {
    return `  ${name}${isGlobal ? ' (global)' : ''}${home === id ? ' (stateful: its data are on this machine)' : ''}`;
  });
  const more = units.length - named.length;
  return [
    `Machine ${withHostNames(id)} has ${countOf(units.length)}${units.length === 0 ? '.' : ':'}`,
    ...named,
    ...(more > 0 ? [`  and ${more} more`] : []),
  ];
}

function countOf(units: number): string {
  return units === 0 ? 'no units' : pluralize(units, 'unit');
}
