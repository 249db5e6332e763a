import type { EtcdMember } from '../model/update.ts';

/** Probes the members of etcd, so that callers can tell whether one of them may go down. */
export interface EtcdMemberProber {
  /**
   * Lists the members and probes each of them, with a timeout of two seconds.
   * @throws {StoreUnavailableError} when the list cannot be read
   */
  probe(): Promise<readonly EtcdMember[]>;
}
