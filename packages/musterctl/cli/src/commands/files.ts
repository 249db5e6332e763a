import { compareByCodeUnit } from '@muster/project-files/directory/file-names';
import type { Command } from 'commander';
import { shortList } from '@muster/core/text/first-few';
import { escapeControls } from '@muster/core/text/printable';
import type { BundlesBody } from '@muster/protocol/bodies';
import { assertFreshResponse } from '@muster/cli-base/connection/api-errors';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { printList, withListOptions } from '../lists/list.ts';
import type { Columns, ListOptions } from '../lists/list.ts';
import { formatByteSize } from '@muster/cli-base/output/plain-text';

type Row = BundlesBody['trees'][number];

const mostUsers = 3;

export function defineFilesVerb(verb: Command, context: CommandContext): void {
  withListOptions(verb, columns(0, false).wide)
    .description('list the uploads that units get with Files=')
    .action(async (options: ListOptions) => {
      const { trees, keepers } = await context.connect().bundles();
      const isWhole = options.full === true;
      await printList(context, columns(keepers.length, isWhole), options, trees.toSorted(byUse));
      assertFreshResponse(context);
    });
}

/** Sorts bundles by the first unit that uses them. Unused bundles come last. */
function byUse(a: Row, b: Row): number {
  const [[first], [second]] = [usersOf(a), usersOf(b)];
  if (first === undefined || second === undefined) return b.usedBy.length - a.usedBy.length;
  return compareByCodeUnit(first, second);
}

function usersOf({ usedBy }: Row): string[] {
  return usedBy.map(({ unit, destination }) => escapeControls(`${unit}:${destination}`));
}

function columns(allReplicas: number, isFull: boolean): Columns<Row> {
  return {
    cells: {
      tree: ({ digest }) => (isFull ? digest : digest.slice(0, 8)),
      size: ({ bytes }) => formatByteSize(bytes),
      files: ({ files }) => String(files),
      keepers: ({ keepers: { length } }) => {
        const text = `${length} of ${allReplicas}`;
        if (length === 0) return { text, colour: 'red' };
        return length < allReplicas ? { text, colour: 'yellow' } : text;
      },
      machines: ({ machines }) => String(machines),
      'used-by': (row) => {
        const revisions = row.revisions?.map(
          ({ project, number }) => `${project} revision ${number}`,
        );
        const users = revisions ?? usersOf(row);
        return (isFull ? users.join(', ') : shortList(users, mostUsers)) || '-';
      },
    },
    normal: ['tree', 'size', 'files', 'keepers', 'used-by'],
    wide: ['tree', 'size', 'files', 'keepers', 'machines', 'used-by'],
    nameOf: ({ digest }) => digest,
    titles: { tree: 'UPLOAD', keepers: 'REPLICAS' },
  };
}
