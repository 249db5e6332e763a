import type { ApiClient } from '@muster/client/client';
import { escapeControls } from '@muster/core/text/printable';
import type { UnitWriteRequest } from '@muster/protocol/bodies';
import type { Terminal } from './terminal.ts';

/** Warns of started containers that will lose data at their stop, which only their image shows. */
export async function printUnkeptVolumeWarnings(
  terminal: Pick<Terminal, 'printError'>,
  client: Pick<ApiClient, 'problems'>,
  units: readonly Pick<UnitWriteRequest, 'name' | 'file'>[],
): Promise<void> {
  if (!units.some(({ file }) => file?.includes('[Container]'))) return;
  // The units are up, so a failed read must not fail the command.
  const problems = await client.problems().catch(() => null);
  for (const { code, title, remedy, units: affected } of problems?.causes ?? []) {
    if (code === 'volume-not-kept' && units.some(({ name }) => affected.includes(name)))
      terminal.printError(escapeControls(`warning: ${title}. ${remedy}`));
  }
}
