import { existsSync } from 'node:fs';
import path from 'node:path';
import type { Command } from 'commander';
import { quadletUnitName } from '@muster/core/quadlet/file-names';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { selectUnits } from './select-units.ts';

const unitOperands = new Set(['unit', 'target', 'template']);

/**
 * Resolves ambiguous operands. `build.image` names a Quadlet file, but is also short for
 * `build.image.service`. If that service or its file exists, it wins, as in the first release.
 */
export async function resolveDottedNames(
  { connect }: CommandContext,
  command: Command,
): Promise<void> {
  let units: Promise<readonly { readonly name: string }[]> | undefined;
  const resolve = async (word: unknown): Promise<unknown> => {
    if (typeof word !== 'string' || quadletUnitName(path.basename(word)) === null) return word;
    const service = `${word}.service`;
    if (existsSync(service)) return service;
    if (existsSync(word) || command.name() === 'verify') return word;
    units ??= connect().units();
    return selectUnits([service], await units).units.length > 0 ? service : word;
  };
  for (const [i, operand] of command.registeredArguments.entries()) {
    if (!unitOperands.has(operand.name()) && command.name() !== 'verify') continue;
    const value: unknown = command.processedArgs[i];
    command.processedArgs[i] = await (Array.isArray(value)
      ? Promise.all(value.map(resolve))
      : resolve(value));
  }
}
