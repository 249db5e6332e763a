import path from 'node:path';
import { version } from '@muster/core/runtime/version';

/**
 * The name by which this program was called. As `fleetctl` it accepts fleetctl's options and
 * environment variables, and prints the same lines and tables as fleetctl.
 */
export type ProgramName = 'musterctl' | 'fleetctl';

/** @param script - the path of the script as it was called; symbolic links are not followed */
export function programNameOf(script: string | undefined): ProgramName {
  return /^fleetctl(?:\.[cm]?js)?$/.test(path.basename(script ?? '')) ? 'fleetctl' : 'musterctl';
}

/** Returns the version output. fleetctl reports 1.0.0, as scripts check for a minimum version. */
export function versionLine(programName: ProgramName): string {
  return programName === 'fleetctl' ? 'fleetctl version 1.0.0' : `musterctl version ${version}`;
}
