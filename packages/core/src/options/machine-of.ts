import { compileGlob } from '../text/glob.ts';
import type { Glob } from '../text/glob.ts';

/**
 * A word in `MachineOf=`: the name of one unit, or a glob. In a name, backslashes are ordinary
 * characters, as in `srv-a\x2db.mount`.
 */
type MachineOfPattern =
  { readonly type: 'name'; readonly name: string } | { readonly type: 'glob'; readonly glob: Glob };

export function parseMachineOf(word: string): MachineOfPattern {
  if (!/[*?[]/.test(word)) return { type: 'name', name: word };
  return { type: 'glob', glob: compileGlob(word) };
}

export function matchesMachineOf(pattern: MachineOfPattern, unit: string): boolean {
  return pattern.type === 'name' ? pattern.name === unit : pattern.glob.matches(unit);
}

/** Whether one of the words of `MachineOf=` matches the unit. */
export function isNamedByMachineOf(machineOf: readonly string[], unit: string): boolean {
  return machineOf.some((word) => matchesMachineOf(parseMachineOf(word), unit));
}
