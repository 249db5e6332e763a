import type { Revision } from './unit.ts';

/** A port on which other machines can reach a unit. */
export interface ReachablePort {
  readonly port: number;
  /** `tcp`, `udp`, `sctp` or `udplite`. */
  readonly protocol: string;
}

/**
 * The place where clients find one copy of a unit, stored under `address/<unit>/<machine>`. Only the
 * leader writes it. It is on no lease, so that names outlive an outage.
 */
export interface Address {
  readonly unit: string;
  readonly machine: string;
  /** This and the host name are as the machine reported them. `nameTable` checks them. */
  readonly ip: string;
  readonly hostname: string;
  readonly ports: readonly ReachablePort[];
  /** A copy that is not up counts only for names that have no copy that is up. */
  readonly isUp: boolean;
  readonly modRevision: Revision;
}
