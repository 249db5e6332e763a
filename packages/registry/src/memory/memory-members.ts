import type { EtcdMember } from '@muster/core/model/update';
import type { MemberLocation, EtcdMemberDirectory } from '../store/store.ts';

/** The etcd members that a store in memory reports. They do not affect whether it responds. */
export class MemoryMembers {
  list: readonly (EtcdMember & MemberLocation)[] = [];

  /** Returns the members for one client. `answer` runs a read, or fails during an outage. */
  connect(answer: <T>(read: () => T) => Promise<T>): EtcdMemberDirectory {
    return {
      locate: () => answer(() => this.list.map(({ id, hosts }) => ({ id, hosts }))),
      probe: () => answer(() => this.list.map(({ hosts: _hosts, ...member }) => member)),
    };
  }
}
