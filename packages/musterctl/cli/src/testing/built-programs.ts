import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import path from 'node:path';

const repository = path.join(import.meta.dirname, '../../../../..');

/**
 * Returns a directory with the programs as `npm run build` makes them, of version 1.2.3, and with
 * the link `fleetctl`. The first call in a run of jest builds them. Tests must not change them.
 */
export function builtPrograms(): string {
  const run = process.env['TEST_RUN_DIRECTORY'];
  if (run === undefined) throw new Error('scripts/jest/begin-run.cjs has not run');
  const built = path.join(run, 'programs');
  if (existsSync(built)) return built;
  // The lock lets one worker of jest build, and the others wait for it.
  const script = `[ ! -e "$1" ] || exit 0
    "$2" scripts/build/bundle.mjs --out "$1.draft" --version 1.2.3
    ln -sf musterctl.cjs "$1.draft/fleetctl"
    mv "$1.draft" "$1"`;
  execFileSync('flock', [`${built}.lock`, 'sh', '-ec', script, 'sh', built, process.execPath], {
    cwd: repository,
  });
  return built;
}
