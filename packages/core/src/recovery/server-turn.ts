import type { Revision } from '../model/unit.ts';
import type { DueMaintenance } from './server-health.ts';

/**
 * The lock that lets one server take its etcd member down for maintenance, stored under
 * `roster/turn`. It has no lease, because the member may stay down while its server is
 * unresponsive.
 */
export interface ServerTurn {
  readonly machine: string;
  readonly work: DueMaintenance['work'];
  /** An operator has accepted that units with `OnPartition=stop` may stop. */
  readonly isConfirmed: boolean;
  /**
   * Why the maintenance failed. The server has then stopped acting, so the record no longer blocks
   * reboots. It only keeps the other servers from repeating the failure.
   */
  readonly problem?: string | undefined;
  readonly modRevision: Revision;
}

/** Returns the server that may be maintaining its etcd member now, or null. */
export function turnHolder(turn: ServerTurn | null | undefined): string | null {
  return turn == null || turn.problem !== undefined ? null : turn.machine;
}
