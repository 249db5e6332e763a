import type { Revision } from '../model/unit.ts';
import type { Restore } from './restore.ts';
import type { ServerHealth } from './server-health.ts';

/** Identifies a restore, and with it the etcd that the restore created for the cluster. */
export type RestoreIdentity = Pick<Restore, 'id' | 'firstRevision'>;

/** Tells a machine where its cluster's servers are, after a restore or a change of address. */
export interface RestoreNotice {
  /** The id of the cluster, which a restore keeps. */
  readonly cluster: string;
  /** Null if muster has never restored this cluster. */
  readonly restore: (RestoreIdentity & Pick<Restore, 'server' | 'isForced' | 'hasNewKeys'>) | null;
  readonly isHeld: boolean;
  /** The IP addresses of the servers. */
  readonly servers: readonly string[];
  /** The etcd revision when the notice was created. It orders the notices about one etcd. */
  readonly revision: Revision;
  /** When the notice was created, in ms since the epoch. */
  readonly at: number;
}

/** A `RestoreNotice` as JSON, and the signature of the API's CA in base64. */
export interface SignedRestoreNotice {
  readonly text: string;
  readonly signature: string;
}

/**
 * The health of a machine's etcd. `works` means that a majority has just responded. `lost` means a
 * longer outage, or an untrusted etcd. `unsure` means that it is too early to tell.
 */
export type EtcdAvailability = 'works' | 'unsure' | 'lost';

/** The certificates of `name` are revoked, up to and including this generation. */
export interface Revocation {
  readonly name: string;
  readonly generation: number;
}

/** The response of `GET /v1/local/store`. */
export interface LocalEtcdReport {
  /** The cluster id, or null if the machine has never read from etcd. */
  readonly cluster: string | null;
  /** The restore that created the etcd which the machine trusts, or null if there was none. */
  readonly restore: RestoreIdentity | null;
  /** The newest notice that the machine has followed. */
  readonly notice: SignedRestoreNotice | null;
  /** The highest revision that the machine has acted on, not counting those seen during a hold. */
  readonly revision: Revision;
  readonly isStoreWorking: boolean;
  /** The certificate of the caller is revoked, so all fields but `notice` are empty. */
  readonly isCallerRevoked?: boolean;
  /** The IP addresses of the servers that the machine uses. */
  readonly servers: readonly string[];
  /** The cluster's machines as this machine last knew them. Some may be newer than a backup. */
  readonly machines: readonly { readonly id: string; readonly address: string }[];
  /** The revocations that the machine last knew. Absent if it does not know them. */
  readonly revocations?: readonly Revocation[] | undefined;
  /** The server's health report, or null on a worker. */
  readonly health: ServerHealth | null;
  /** The log position of the local etcd member. Null if there is none, or it does not respond. */
  readonly data: EtcdLogPosition | null;
}

/** The log position of an etcd member. Within one etcd, a higher `raftIndex` means newer data. */
export interface EtcdLogPosition {
  readonly revision: Revision;
  readonly raftTerm: number;
  readonly raftIndex: number;
}

/**
 * What a machine does with a restore notice. Only the first three outcomes change anything.
 * - `follow`: a worker switches to the notice's servers, and trusts the restored etcd.
 * - `step-down`: a server stops its etcd, and waits for `musterctl join`. After `--new-keys` a
 *   worker waits too, because its certificates no longer open the restored etcd.
 * - `update`: the notice is about the machine's own etcd, and is saved. A machine that has lost
 *   contact also switches to the notice's servers.
 * - `outdated`: the machine has newer information.
 * - `unsure`: the machine cannot tell yet whether its own etcd works.
 * - `two-clusters`: the machine's own etcd still works.
 * - `ahead`: the machine has acted on a higher revision than that of the restore.
 */
export const restoreNoticeOutcomes = [
  'follow',
  'step-down',
  'update',
  'outdated',
  'unsure',
  'two-clusters',
  'ahead',
] as const;
export type RestoreNoticeOutcome = (typeof restoreNoticeOutcomes)[number];

/** What a machine knows about itself when it receives a restore notice. */
export interface NoticeReceiverState extends Pick<
  LocalEtcdReport,
  'cluster' | 'restore' | 'revision'
> {
  readonly role: 'server' | 'worker';
  readonly store: EtcdAvailability;
  /** The newest notice that the machine has followed. */
  readonly notice: RestoreNotice | null;
  /** A restore that the machine had followed before an operator moved it to another etcd. */
  readonly left: RestoreIdentity | null;
}

export function isSameRestore(a: RestoreIdentity | null, b: RestoreIdentity | null): boolean {
  return a?.id === b?.id;
}

/** Decides what a machine does with a restore notice whose signature has been verified. */
export function evaluateRestoreNotice(
  notice: RestoreNotice,
  machine: NoticeReceiverState,
): RestoreNoticeOutcome {
  const { restore } = notice;
  const { store, notice: followed } = machine;
  // A machine that has never read a store will trust the first one that answers.
  if (machine.cluster !== notice.cluster) return 'outdated';
  // A server that has stepped down still has its old etcd, so the notice it followed counts.
  const own = followed?.restore ?? machine.restore;
  if (isSameRestore(restore, own)) {
    // A machine whose etcd works only saves the notice, to pass it on to other machines.
    const seen = Math.max(followed?.revision ?? 0, store === 'works' ? 0 : machine.revision);
    return notice.revision > seen ? 'update' : 'outdated';
  }
  const isLater = restore !== null && restore.firstRevision > (own?.firstRevision ?? 0);
  if (!(isLater && restore.isForced)) {
    if (store === 'works') return 'two-clusters';
    if (store === 'unsure') return 'unsure';
  }
  if (restore === null || restore.id === machine.left?.id) return 'outdated';
  if (machine.revision >= restore.firstRevision) return 'ahead';
  // Operators may abandon the later of two restores during its hold. The earlier restore then still
  // issues new notices, which distinguishes it from one that is long gone.
  const isOpen = followed !== null && followed.isHeld && followed.restore?.isForced !== true;
  const outlives = isOpen && notice.at > followed.at;
  const servesLater = machine.role === 'server' && isSameRestore(machine.restore, own);
  if (!isLater && (!outlives || servesLater)) return 'outdated';
  return machine.role === 'worker' && restore.hasNewKeys !== true ? 'follow' : 'step-down';
}
