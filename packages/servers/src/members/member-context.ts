import type { Clock, Log } from '@muster/core';
import type { Membership } from '@muster/host';
import type { EtcdAdmin, Registry } from '@muster/registry';

/** The context shared by the loops of a machine that has joined a cluster. */
export interface MemberContext {
  readonly membership: Membership;
  /** The state directory. */
  readonly state: string;
  readonly registry: Registry;
  readonly admin: EtcdAdmin;
  readonly clock: Clock;
  readonly log: Log;
}
