import type { Route } from './route.ts';
import type { Revision } from './unit.ts';

/** A port on which other machines can reach a unit. */
export interface ReachablePort {
  readonly port: number;
  /** `tcp`, `udp`, `sctp` or `udplite`. */
  readonly protocol: string;
}

/**
 * The network address of one copy of a unit, stored under `address/<unit>/<machine>`. Only the
 * leader writes it. The record has no lease, so that host names keep resolving during an outage.
 */
export interface Address {
  readonly unit: string;
  readonly machine: string;
  /** `ip` and `hostname` are unvalidated reports of the machine. `buildHostNameTable` validates them. */
  readonly ip: string;
  readonly hostname: string;
  readonly ports: readonly ReachablePort[];
  /** A name resolves to a copy that is not up only if none of that name's copies is up. */
  readonly isUp: boolean;
  /** The routes in the copy's file. While no copy serves a route, proxies queue its requests. */
  readonly routes?: readonly Route[] | undefined;
  /** The copy passed its health check earlier, but fails it now. Set only if it has routes. */
  readonly isFailing?: true | undefined;
  /**
   * In a blue-green update, the copy does not run the version that serves. It gets the requests of
   * a route only if no other copy is up. Names ignore this field.
   */
  readonly isStandby?: true | undefined;
  /**
   * The machines whose proxies reached the copy that this one replaces, or its own last run. It
   * replaces that copy only when they reach it too. Absent if there are none.
   */
  readonly expectedProxies?: readonly string[] | undefined;
  readonly modRevision: Revision;
}
