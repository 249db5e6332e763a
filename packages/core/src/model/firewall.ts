import type { Origin, Revision } from './unit.ts';

/** Stored under `firewall`. */
export interface FirewallSettings {
  /** Absent until `init` or an operator chooses. It is then off, and a public address is a problem. */
  readonly isOn?: boolean | undefined;
  /** The networks that reach the closed ports, besides the cluster's machines. */
  readonly allow: readonly string[];
  /** Whether the firewall also closes etcd's port for clients. It is open until somebody chooses. */
  readonly closesEtcd?: boolean | undefined;
  readonly origin: Origin;
  readonly modRevision: Revision;
}

const privateIpv4 =
  /^(?:0|10|127|169\.254|192\.168|172\.(?:1[6-9]|2\d|3[01])|100\.(?:6[4-9]|[7-9]\d|1[01]\d|12[0-7]))\./;

/** Whether an IP address is outside the ranges of RFC 1918, 3927 and 6598, or within 2000::/3. */
export function isPublicAddress(address: string): boolean {
  return address.includes(':') ? /^[23][\da-f]{3}:/i.test(address) : !privateIpv4.test(address);
}
