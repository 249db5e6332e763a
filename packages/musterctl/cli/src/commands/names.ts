import type { Command } from 'commander';
import type { DnsNamesBody } from '@muster/protocol/bodies';
import { assertFreshResponse } from '@muster/cli-base/connection/api-errors';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { FieldsOption, printList } from '../lists/list.ts';
import type { Columns, ListOptions } from '../lists/list.ts';
import { machineLabel } from '@muster/cli-base/output/machine-label';
import { outputOption } from '@muster/cli-base/output/print-data';

type Row = DnsNamesBody['names'][number];
type Options = Omit<ListOptions, 'output'> & { readonly output: ListOptions['output'] | 'hosts' };

export function defineDnsNamesVerb(verb: Command, context: CommandContext): void {
  verb
    .description('list the service discovery names of units')
    .addOption(outputOption(['table', 'wide', 'json', 'yaml', 'name', 'hosts']))
    .addOption(new FieldsOption(columns(false, true).wide))
    .option('-l, --full', 'do not shorten machine ids')
    .option('--no-legend', 'do not print the header')
    .action(async ({ output, ...options }: Options) => {
      const { names, hosts } = await context.connect().names();
      if (output === 'hosts') for (const line of hosts) context.terminal.print(line);
      else {
        const rows = output === 'table' ? oneForEachCopy(names) : names;
        const hasNotes = rows.some(({ checkNote }) => checkNote !== undefined);
        const shown = columns(options.full === true, hasNotes);
        await printList(context, shown, { ...options, output }, rows);
      }
      assertFreshResponse(context);
    });
}

/** Drops instance names such as `1.web.muster` if the copy is also listed as `web.muster`. */
function oneForEachCopy(names: readonly Row[]): Row[] {
  const copyOf = ({ unit, machine }: Row): string => `${unit} ${machine}`;
  const inGroups = new Set(names.filter(({ isGroup }) => isGroup).map(copyOf));
  return names.filter((row) => row.isGroup || !inGroups.has(copyOf(row)));
}

function columns(isFull: boolean, showsChecks: boolean): Columns<Row> {
  const normal = ['name', 'address', 'ports', 'unit', 'machine'];
  return {
    cells: {
      name: ({ name }) => name,
      address: ({ address }) => address,
      ports: ({ ports }) =>
        ports
          .map(({ port, protocol }) => (protocol === 'tcp' ? port : `${port}/${protocol}`))
          .join(),
      unit: ({ unit }) => unit,
      machine: ({ machine }) => machineLabel(machine, null, isFull),
      up: ({ isUp }) => (isUp ? 'yes' : { text: 'no', colour: 'red' }),
      check: ({ checkNote }) => checkNote ?? '-',
    },
    normal,
    wide: [...normal, 'up', ...(showsChecks ? ['check'] : [])],
    nameOf: ({ name }) => name,
  };
}
