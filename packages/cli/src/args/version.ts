import { version } from '@muster/core';
import type { ProgramName } from './program-name.ts';

/**
 * Scripts require a minimum version of fleetctl, so it reports the release that it is compatible
 * with.
 */
export function versionLine(programName: ProgramName): string {
  return programName === 'fleetctl' ? 'fleetctl version 1.0.0' : `musterctl version ${version}`;
}
