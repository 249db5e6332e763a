import type { EtcdMember } from '@muster/core';

/** Where a member of etcd runs. */
export interface MemberLocation {
  readonly id: string;
  /** Host names or IP addresses, as this machine has to read them: `localhost` is this machine. */
  readonly hosts: readonly string[];
}

/** The members of a store. Reads throw {StoreUnavailableError} if none of them answers. */
export interface StoreMembers {
  /** The host of the member that calls go to, which is therefore known to be reachable. */
  hostInUse?(): string;
  locate(): Promise<readonly MemberLocation[]>;
  /** See `EtcdMembers.probe`. @param key - any key that this client may read */
  probe(key: string): Promise<readonly EtcdMember[]>;
}
