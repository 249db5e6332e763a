import path from 'node:path';
import { version } from '@muster/core';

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

/** Differences in behaviour between musterctl and fleetctl. Differences in output are elsewhere. */
interface ProgramBehaviour {
  /** Whether units that already have the requested state are neither reported nor waited for. */
  readonly skipsUnchanged: boolean;
  /** Whether the program also waits for global units. */
  readonly waitsForGlobals: boolean;
  /** Whether stopping or destroying a unit that does not exist counts as a success. */
  readonly forgivesMissing: boolean;
  /**
   * Decides what happens when a local unit file differs from the stored one. If true, the program
   * warns and uses the stored file. If false, it stores nothing and fails.
   */
  readonly keepsOtherContent: boolean;
  /**
   * If true, the template of an instance is stored as a unit of its own. If false, the instance is
   * stored with a copy of the template's content.
   */
  readonly submitsTemplates: boolean;
  /**
   * If true, `status` exits at the first unit that is not active. If false, it shows all units and
   * exits with the worst status.
   */
  readonly stopsAtFirstStatus: boolean;
}

export const behaviourByCliName: Readonly<Record<ProgramName, ProgramBehaviour>> = {
  musterctl: {
    skipsUnchanged: false,
    waitsForGlobals: true,
    forgivesMissing: false,
    keepsOtherContent: false,
    submitsTemplates: true,
    stopsAtFirstStatus: false,
  },
  fleetctl: {
    skipsUnchanged: true,
    waitsForGlobals: false,
    forgivesMissing: true,
    keepsOtherContent: true,
    submitsTemplates: false,
    stopsAtFirstStatus: true,
  },
};
