import type { HomesBody } from '@muster/protocol';
import type { Context } from '../connection/context.ts';
import { foldInstanceNames, groupInOrder } from '../output/fold-names.ts';
import { escapeControls } from '../output/plain-text.ts';

/**
 * Names the machines on which these units leave data when they are destroyed.
 * @param homes - the machines of sticky units, or null if they could not be read
 */
export function printLeftoverDataNotice(
  { terminal }: Pick<Context, 'terminal'>,
  homes: HomesBody['homes'] | null,
  units: readonly string[],
): void {
  const names = new Set(units);
  const left =
    homes?.filter(({ unit }) => names.has(unit)) ??
    units.map((unit) => ({ unit, machine: 'the machine', hostname: null }));
  for (const group of groupInOrder(left, ({ machine }) => machine)) {
    const [{ machine, hostname }] = group;
    const list = foldInstanceNames(group.map(({ unit }) => unit)).join(', ');
    terminal.printError(
      escapeControls(
        `note: any data of ${list} stay on ${hostname ?? machine}, and a unit of the same name returns to them`,
      ),
    );
  }
}
