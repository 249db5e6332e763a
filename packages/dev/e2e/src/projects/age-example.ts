import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';

/** Returns a file of the example for secrets with age. */
export function ageExampleFile(name: string): string {
  return readFileSync(resolve(import.meta.dirname, '../../../../../units/age', name), 'utf8');
}

/** Returns the block of code in that example's README that begins with `start`. */
export function ageExampleBlock(start: string): string {
  const readme = ageExampleFile('README.md');
  const blocks = [...readme.matchAll(/^```\w+\n(.*?)\n^```$/gms)].map(([, code = '']) => code);
  const found = blocks.find((code) => code.startsWith(start));
  if (found === undefined) throw new Error(`no block of the README begins with ${start}`);
  return found;
}
