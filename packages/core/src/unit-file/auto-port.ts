import { optionValues } from './parser.ts';
import type { UnitFile } from './parser.ts';

/** Returns the words of `Ports=`, with their specifiers. */
export function portsOptionWords(file: UnitFile): string[] {
  return optionValues(file, 'X-Fleet', 'Ports').flatMap((line) => line.split(/[\s",]+/));
}

export function hasAutoPort(file: UnitFile): boolean {
  return portsOptionWords(file).includes('auto');
}
