import { shortList } from '@muster/core/text/first-few';
import { escapeControls } from '@muster/core/text/printable';
import type { OsUpdatesBody } from '@muster/protocol/bodies';

/** The part of `musterctl updates` about units that run replaced files. Empty if there are none. */
export function outdatedUnitLines(
  { outdated }: OsUpdatesBody,
  nameOf: (id: string) => string,
): string[] {
  const { units = [], incomplete = [] } = outdated ?? {};
  const lines = units.flatMap(({ name, machines, file, command, note }) => [
    `  ${name} on ${shortList(machines.map(nameOf).sort())}: ${file}`,
    `    ${[command, note].filter((part) => part !== null).join('  # ')}`,
  ]);
  if (lines.length > 0)
    lines.unshift('These units run replaced programs or libraries. Restart one after the other:');
  for (const { machine, omitted, error } of incomplete) {
    if (omitted > 0) lines.push(`${nameOf(machine)} has ${omitted} more, which appear afterwards.`);
    if (error !== null)
      lines.push(`${nameOf(machine)} cannot tell which units run replaced files: ${error}`);
  }
  return lines.length === 0 ? [] : ['', ...lines.map(escapeControls)];
}
