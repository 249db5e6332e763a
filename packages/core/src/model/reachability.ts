import type { Revision } from './unit.ts';

/** A machine whose API has answered a leader at least once. */
export interface ReachedMachine {
  readonly machine: string;
  /** The boot in which a canary last answered. Others lack it, so that their reboots write nothing. */
  readonly bootId?: string | undefined;
  /** The last probe has failed. Only a canary gets this mark, which delays the end of its soak. */
  readonly isSuspect?: true | undefined;
  /** When its probes began to fail, in ms since the epoch. It is set once that is confirmed. */
  readonly silentSince?: number | undefined;
}

/**
 * The results of the leader's connections to the other machines, stored under `reachability`. A
 * machine that no leader has reached, as behind NAT, is not listed.
 */
export interface Reachability {
  readonly machines: readonly ReachedMachine[];
  /** The leader reaches none of several machines, so their failed probes do not count. */
  readonly cutOff?: { readonly leader: string; readonly since: number } | undefined;
  readonly modRevision: Revision;
}
