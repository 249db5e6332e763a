import type { DrainProgressBody } from '@muster/protocol/bodies';
import { labelAndEscape } from './machine-label.ts';
import { formatTable } from './table.ts';

/** Formats a table of what a drain would do with each unit of the machine. */
export function drainPlanLines(
  { units }: Pick<DrainProgressBody, 'units'>,
  nameOf: (id: string) => string,
): string[] {
  if (units.length === 0) return ['It has no units.'];
  const order = ['moves', 'goes', 'waits', 'held', 'failed', 'stays'];
  const rows = units
    .toSorted((a, b) => order.indexOf(a.type) - order.indexOf(b.type))
    .map(({ unit, type, to, order: how, reason, runsAgain }) => {
      const note = [reason, runsAgain === true ? repetition(to) : null].filter(Boolean).join('; ');
      return [unit, to === null ? '-' : nameOf(to), how ?? type, labelAndEscape(note, nameOf)];
    });
  return formatTable(['UNIT', 'TO', 'ORDER', 'NOTE'], rows, false);
}

/** Returns a line with the blocker of a drain or reboot, or no line if it can begin. */
export function drainBlockerLines(
  what: 'drain' | 'reboot',
  { obstacle = null }: DrainProgressBody,
  nameOf: (id: string) => string,
): string[] {
  if (obstacle === null) return [];
  return [`The ${what} cannot begin now: ${labelAndEscape(obstacle, nameOf)}`];
}

function repetition(to: string | null): string {
  return `the job will run again ${to === null ? 'after a reboot' : 'there'}, unless it gets Once=yes`;
}
