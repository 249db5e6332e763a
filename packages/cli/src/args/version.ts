import { version } from '@muster/core';
import type { ProgramName } from './program-name.ts';

/** As fleetctl, the program reports 1.0.0, because scripts check for a minimum version. */
export function versionLine(programName: ProgramName): string {
  return programName === 'fleetctl' ? 'fleetctl version 1.0.0' : `musterctl version ${version}`;
}
