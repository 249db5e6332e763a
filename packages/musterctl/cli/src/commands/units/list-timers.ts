import type { Command } from 'commander';
import type { TimersBody } from '@muster/protocol/bodies';
import { assertFreshResponse } from '@muster/cli-base/connection/api-errors';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { printList, withListOptions } from '../../lists/list.ts';
import type { Columns, ListOptions } from '../../lists/list.ts';
import { machineLabel } from '@muster/cli-base/output/machine-label';
import { ageText, formatLocalDateTime } from '@muster/cli-base/output/time-text';
import { expandBareNames } from '../../units/group-names.ts';
import { filterByUnit } from '../../units/select-units.ts';

type Row = TimersBody['timers'][number];

export function defineListTimersVerb(verb: Command, context: CommandContext): void {
  withListOptions(verb, columns(false, 0).wide)
    .description('list timers with their next and last runs')
    .argument(
      '[unit...]',
      'only these timers, or the timers of these services, templates or projects',
    )
    .action(async (args: string[], options: ListOptions) => {
      const { timers } = await context.connect().timers();
      // The arguments stay, because `backup` may also mean a timer outside the project backup.
      const units = [...args, ...(await expandBareNames(context.connect(), args))];
      const chosen = new Set([
        ...filterByUnit(units, timers, ({ unit }) => unit),
        ...filterByUnit(units, timers, ({ unit }) => unit.replace(/timer$/, 'service')),
        ...filterByUnit(units, timers, ({ unit, activates }) => activates ?? unit),
      ]);
      const rows = timers.filter((row) => chosen.has(row));
      await printList(context, columns(options.full === true, Date.now()), options, rows);
      assertFreshResponse(context);
    });
}

function columns(isFull: boolean, now: number): Columns<Row> {
  const normal = ['timer', 'machine', 'next', 'last', 'result', 'activates'];
  const label = (id: string | null): string => (id === null ? '-' : machineLabel(id, null, isFull));
  return {
    cells: {
      timer: ({ unit }) => unit,
      machine: ({ machine }) => label(machine),
      next: ({ next }) => (next === null ? '-' : `in ${ageText(now, next)}`),
      last: ({ last }) => (last === null ? '-' : `${ageText(last, now)} ago`),
      result: ({ run }) =>
        run?.failure == null ? (run?.result ?? '-') : { text: run.failure, colour: 'red' },
      activates: ({ activates }) => activates ?? '-',
      'next-at': ({ next }) => (next === null ? '-' : formatLocalDateTime(next)),
      'last-at': ({ last }) => (last === null ? '-' : formatLocalDateTime(last)),
      'ran-on': ({ run }) => label(run?.machine ?? null),
      'missed-at': ({ missed }) => (missed === undefined ? '-' : formatLocalDateTime(missed.from)),
    },
    normal,
    wide: [...normal, 'next-at', 'last-at', 'ran-on', 'missed-at'],
    nameOf: ({ unit }) => unit,
  };
}
