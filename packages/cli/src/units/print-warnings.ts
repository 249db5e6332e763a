import type { UnitResultBody } from '@muster/protocol';
import type { Context } from '../connection/context.ts';

/** Prints the warnings that musterd returned for each unit. */
export function printUnitWarnings(
  { terminal }: Context,
  units: readonly Pick<UnitResultBody, 'name' | 'warnings'>[],
): void {
  for (const { name, warnings } of units)
    for (const warning of warnings) terminal.printError(`warning: ${name}: ${warning}`);
}
