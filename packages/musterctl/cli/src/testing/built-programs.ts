import { execFileSync } from 'node:child_process';
import { existsSync, mkdtempSync, renameSync, symlinkSync } from 'node:fs';
import path from 'node:path';

const bundler = path.join(import.meta.dirname, '../../../../../scripts/build/bundle.mjs');

/**
 * Returns a directory with the programs as `npm run build` makes them, of version 1.2.3, and with
 * the link `fleetctl`. The first call in a run of jest builds them. Tests must not change them.
 */
export function builtPrograms(): string {
  const run = process.env['TEST_RUN_DIRECTORY'];
  if (run === undefined) throw new Error('scripts/jest/begin-run.cjs has not run');
  const built = path.join(run, 'programs');
  if (existsSync(built)) return built;
  const draft = mkdtempSync(`${built}-`);
  execFileSync(process.execPath, [bundler, '--out', draft, '--version', '1.2.3'], {
    cwd: path.join(bundler, '../../..'),
  });
  symlinkSync('musterctl.cjs', path.join(draft, 'fleetctl'));
  try {
    renameSync(draft, built);
  } catch (error) {
    // The other worker of jest may have been faster.
    if (!existsSync(built)) throw error;
  }
  return built;
}
