import { execFile } from 'node:child_process';
import { appendFileSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { promisify } from 'node:util';

export const repository = path.resolve(import.meta.dirname, '../../../..');
export const version: string = JSON.parse(
  readFileSync(`${repository}/package.json`, 'utf8'),
).version;
export const previousVersion = '0.0.1';
/** Is higher than the last release, even while the checkout still has that release's number. */
export const nextVersion = version.replace(
  /^(\d+\.\d+)\.(\d+).*/,
  (_, minor: string, patch: string) => `${minor}.${Number(patch) + 1}`,
);

/**
 * The directory in which `npm run test:packages` has made the builds `current`, `again` and
 * `previous`. It is undefined in `npm run test:lab`, where the tests build the little that they need.
 */
export const builds = process.env['TEST_PACKAGES'];

/**
 * Runs a shell command on this system.
 * @returns its standard output, trimmed
 * @throws with its error output, if it fails
 */
export async function sh(command: string, cwd = repository): Promise<string> {
  const { stdout } = await promisify(execFile)('sh', ['-ec', command], { cwd });
  return stdout.trim();
}

/** Adds a line to the figures that `npm run test:packages` prints at its end. */
export function recordFigure(line: string): void {
  if (builds !== undefined) appendFileSync(`${builds}/figures`, `${line}\n`);
}
