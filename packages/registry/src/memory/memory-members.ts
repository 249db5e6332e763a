import type { EtcdMember } from '@muster/core';
import type { MemberLocation, StoreMembers } from '../store/store.ts';

/** The members that a store in memory reports. They have no effect on whether it answers. */
export class MemoryMembers {
  list: readonly (EtcdMember & MemberLocation)[] = [];

  /** @param answer - carries out a read, or fails during an outage */
  connect(answer: <T>(read: () => T) => Promise<T>): StoreMembers {
    return {
      locate: () => answer(() => this.list.map(({ id, hosts }) => ({ id, hosts }))),
      probe: () => answer(() => this.list.map(({ hosts: _hosts, ...member }) => member)),
    };
  }
}
