/**
 * The remaining time of a lease and its ttl. Their difference is the time since the last renewal.
 */
export interface LeaseAge {
  /** Rounded down by etcd. */
  readonly leftSeconds: number;
  readonly grantedSeconds: number;
}

/**
 * Reads how long ago machines renewed their leases. A machine that has just failed still has a
 * lease, but an old one.
 */
export interface LeaseAgeReader {
  /**
   * Sends one request to etcd for each machine. A machine without a lease is missing from the
   * result.
   * @throws {StoreUnavailableError}
   */
  ages(machines: readonly string[]): Promise<ReadonlyMap<string, LeaseAge>>;
}
