import type { EtcdMember } from '../model/update.ts';

/** Tells whether etcd can do without one of its members. */
export interface EtcdMembers {
  /**
   * Lists the members and asks each of them, for two seconds at most.
   * @throws {StoreUnavailableError} when the list cannot be read
   */
  probe(): Promise<readonly EtcdMember[]>;
}
