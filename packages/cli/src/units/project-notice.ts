import type { Context } from '../connection/context.ts';
import { groupsOf, nameList } from '../output/fold-names.ts';

interface ChangedUnit {
  readonly name: string;
  readonly result: string;
  readonly project?: string;
}

/** Prints a line for each project whose units a command has changed by hand. */
export function printProjectNotice(
  { terminal }: Pick<Context, 'terminal'>,
  units: readonly ChangedUnit[],
): void {
  const changed = units.filter(
    ({ project, result }) =>
      project !== undefined && !['unchanged', 'conflict', 'absent'].includes(result),
  );
  for (const group of groupsOf(changed, ({ project = '' }) => project)) {
    const names = nameList(group.map(({ name }) => name));
    const [belong, them] = group.length === 1 ? ['belongs', 'it'] : ['belong', 'them'];
    terminal.printError(
      `note: ${names} ${belong} to project ${group[0].project}. This change stays until the directory changes ${them}, or \`apply --reset\`.`,
    );
  }
}
