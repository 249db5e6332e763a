import type { CausesBody } from '@muster/protocol';
import { machineLabels, withMachineLabels } from './machine-label.ts';
import { printable } from './plain-text.ts';

type Cause = CausesBody['causes'][number];

/** The other lines of `musterctl status` already give the reasons of these causes. */
const explainedAbove = new Set([
  'no-leader',
  'brake-on',
  'records-corrupt',
  'rebalance-failed',
  'rollout-stuck',
]);

/** The last part of `musterctl status`: the same causes as on the page of `musterctl web`. */
export function causeLines({ causes, total }: CausesBody): string[] {
  if (total === 0) return [];
  const lines = causes.flatMap(linesOf);
  const more = total === causes.length ? [] : [`    and ${total - causes.length} more`];
  return ['  What is wrong:', ...lines.map(printable), ...more];
}

function linesOf(cause: Cause): string[] {
  const { code, title, why, remedy = '' } = cause;
  const labelled = (text: string): string => withMachineLabels(text, machineLabels([], false));
  // A remedy keeps its full ids, so that its command can be copied.
  const details = [explainedAbove.has(code) ? '' : labelled(why), hintOf(cause), remedy];
  const lines = details.flatMap((text) => text.split('\n')).filter(Boolean);
  return [`    ${labelled(title)}`, ...lines.map((line) => `      ${line}`)];
}

/** Names the command that says more, where the page has a link. */
function hintOf({ code, units, example }: Cause): string {
  if (code === 'unit-pending')
    return `See all reasons: musterctl explain ${forShell(units[0] ?? '')}`;
  if (example === undefined || code === 'unit-refused') return '';
  return `Read its log: musterctl journal --machine ${example.machine.slice(0, 8)} ${forShell(example.unit)}`;
}

/** The backslash is the only character of a unit's name that a shell would change. */
const forShell = (unit: string): string => (unit.includes('\\') ? `'${unit}'` : unit);
