import type { ClockAndLog } from '@muster/core/runtime/log';
import type { Membership } from '@muster/host/config/membership';
import type { EtcdAdmin } from '@muster/registry/members/etcd-admin';
import type { Registry } from '@muster/registry/registry';

/** The context shared by the loops of a machine that has joined a cluster. */
export interface MemberContext extends ClockAndLog {
  readonly membership: Membership;
  /** The state directory. */
  readonly state: string;
  readonly registry: Registry;
  readonly admin: EtcdAdmin;
}
