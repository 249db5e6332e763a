import { machineVerdicts } from '@muster/core/interfaces/explainer';
import { groupByReason, formatGroupReason } from '@muster/core/text/group-reasons';
import type { PlacementExplainBody } from '@muster/protocol/bodies';
import { withMachineLabels } from './machine-label.ts';
import { formatTable } from './table.ts';

/** Up to this many machines with the same reason get a line each. More share one line. */
const maxSeparateLines = 3;
/** The maximum number of table rows without --full. */
const maxRows = 20;

interface ExplanationStyle {
  readonly machineOf: (id: string) => string;
  /** Whether each machine gets a line of its own. */
  readonly full: boolean;
  readonly hasColour: boolean;
}

/** Formats the output of `musterctl explain`: a summary, notes, and a table of machines. */
export function explanationLines(
  { unit, status, reason, notes, machines }: PlacementExplainBody,
  { machineOf, full, hasColour }: ExplanationStyle,
): string[] {
  const state = status === 'template' ? 'a template' : status;
  const summary = [`${unit} is ${state}: ${reason}`, ...notes.map((note) => `  note: ${note}`)];
  const rows = machineVerdicts.flatMap((verdict) => {
    const colour = verdictColours[verdict];
    const verdictCell = colour === undefined ? verdict : { text: verdict, colour };
    const row = (who: string, why: string, count: number) => ({
      cells: [withMachineLabels(who, machineOf), verdictCell, withMachineLabels(why, machineOf)],
      machines: count,
    });
    return groupByReason(machines.filter((each) => each.verdict === verdict)).flatMap((group) => {
      const { length } = group.items;
      return length > maxSeparateLines && !full
        ? [row(`${length} machines`, formatGroupReason(group), length)]
        : group.items.map((each) => row(machineOf(each.machine), each.reason, 1));
    });
  });
  const shown = full ? rows : rows.slice(0, maxRows);
  const hiddenMachines = rows.slice(shown.length).reduce((sum, row) => sum + row.machines, 0);
  const header = ['MACHINE', 'VERDICT', 'REASON'];
  const cells = shown.map((row) => row.cells);
  const table = rows.length === 0 ? [] : formatTable(header, cells, hasColour);
  const hiddenNote =
    hiddenMachines === 0
      ? []
      : [`and ${hiddenMachines} more machines for other reasons; --full shows them`];
  return [...summary.map((line) => withMachineLabels(line, machineOf)), ...table, ...hiddenNote];
}

const verdictColours: Readonly<Record<string, 'green' | 'yellow'>> = {
  holds: 'green',
  takes: 'green',
  absent: 'yellow',
  leaves: 'yellow',
  released: 'yellow',
};
