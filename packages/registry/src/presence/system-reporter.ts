import type { MachineSystem, Revision } from '@muster/core';
import type { Session } from './presence-options.ts';
import type { OwnRecord } from './presence-record.ts';

/** Publishes `Machine.system`. It stays in the presence when other facts or the lease change. */
export interface SystemReporter {
  /** Writes in the background, until it succeeds. It may be called before the registration. */
  report(system: MachineSystem): void;
  /**
   * Publishes `system` with `goesDown`, in a transaction that requires the machine's maintenance
   * record to be unchanged and the presence to belong to this process.
   * @param permission - the mod revision of that record
   * @returns false: the machine has to stay up, also if a unit was assigned after the permission
   * @throws {StoreUnavailableError} It has to stay up as well.
   */
  goDown(system: MachineSystem, permission: Revision): Promise<boolean>;
}

/** @param check - makes the presence compare the stored record with its own, and correct it */
export function systemReporter(
  record: OwnRecord,
  session: () => Session | null,
  check: () => void,
): SystemReporter {
  return {
    report: (system) => {
      record.system = system;
      check();
    },
    goDown: (system, permission) => record.goDown(session, system, permission).finally(check),
  };
}
