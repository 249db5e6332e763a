import type { SurveyedEtcdMember } from '@muster/core/recovery/servers';
import { StoreUnavailableError } from '@muster/core/runtime/errors';
import type { IMember } from 'etcd3';
import type { EtcdStore } from '../etcd/etcd-store.ts';
import { requireLeaderMetadata } from '../etcd/etcd-watch.ts';
import { formatMemberId, isRemoteUrl, etcdMemberHostnames } from '../etcd/member-probe.ts';
import { isPermissionDenied } from '../store/store.ts';
import type { EtcdMaintenance } from './etcd-maintenance.ts';

export interface PolledEtcdMember extends SurveyedEtcdMember {
  readonly name: string;
  /** The host name or IP address at which the other members reach this one. */
  readonly host: string;
  /** False if the member was added, but has never run. */
  readonly hasStarted: boolean;
  readonly hasQuotaAlarm: boolean;
}

type Answer = Pick<
  PolledEtcdMember,
  'id' | 'hasLeader' | 'version' | 'databaseBytes' | 'hasQuotaAlarm'
> & {
  /** Names the member and the last entry that it has applied. Absent if the status is denied. */
  readonly position?: string;
};

const noAnswer = { hasLeader: false, version: null, databaseBytes: null, hasQuotaAlarm: false };

/** Asks each member of etcd for its status. Unlike `EtcdMemberPinger`, this needs no quorum. */
export class MemberStatusPoller {
  readonly #store: EtcdStore;
  readonly #key: Buffer;
  readonly #maintenance: EtcdMaintenance;
  /** The last list from each URL. It can change only when that member applies another entry. */
  readonly #lists = new Map<string, Pick<Answer, 'position'> & { members: readonly IMember[] }>();
  #listed: readonly IMember[] = [];

  constructor(store: EtcdStore, prefix: string, maintenance: EtcdMaintenance) {
    this.#store = store;
    this.#maintenance = maintenance;
    this.#key = Buffer.from(`${prefix}/cluster`);
  }

  /**
   * Returns all members with their status, which takes about two seconds if one is unresponsive. If
   * none responds, it returns the last known list, which may be empty.
   * @throws {StoreUnavailableError} if etcd refuses this machine
   */
  async ask(): Promise<PolledEtcdMember[]> {
    const { endpoints } = this.#store;
    const asked = new Map(endpoints.map((url) => [url, this.#askOne(url)]));
    const listed = await this.#listAtBest(asked).catch(() => this.#listed);
    // An advertised URL may not reach its member from here, so responses are matched by id.
    for (const url of listed.flatMap(({ clientURLs }) => clientURLs.filter(isRemoteUrl)))
      if (!asked.has(url)) asked.set(url, this.#askOne(url));
    const answers = await Promise.all(asked.values());
    this.#listed = listed;
    return this.#listed.map(({ ID, name, isLearner, peerURLs, clientURLs }) => {
      const answer = answers.find((each) => each?.id === formatMemberId(ID));
      const { hasLeader, version, databaseBytes, hasQuotaAlarm } = answer ?? noAnswer;
      return {
        id: formatMemberId(ID),
        hasLeader,
        version,
        databaseBytes,
        hasQuotaAlarm,
        name,
        host: etcdMemberHostnames(peerURLs, endpoints)[0] ?? '',
        isLearner,
        hasStarted: clientURLs.length > 0,
        answers: answer !== undefined,
      };
    });
  }

  async #list(url: string, { position }: Answer): Promise<readonly IMember[]> {
    const last = this.#lists.get(url);
    if (position !== undefined && last?.position === position) return last.members;
    const { members } = await this.#store.requestAt(url, 'list its members', ({ cluster }) =>
      cluster.memberList({ linearizable: false }),
    );
    if (position !== undefined) this.#lists.set(url, { position, members });
    return members;
  }

  /** A member without a leader may have a stale list, so that of one with a leader is preferred. */
  #listAtBest(asked: ReadonlyMap<string, Promise<Answer | null>>): Promise<readonly IMember[]> {
    const answered = (needsLeader: boolean): Promise<readonly [string, Answer]>[] =>
      [...asked].map(async ([url, pending]) => {
        const answer = await pending;
        if (answer === null || (needsLeader && !answer.hasLeader)) throw new Error('no answer');
        return [url, answer] as const;
      });
    const list = async (member: Promise<readonly [string, Answer]>) =>
      this.#list(...(await member));
    return list(Promise.any(answered(true))).catch(() => Promise.any(answered(false).map(list)));
  }

  #askOne(url: string): Promise<Answer | null> {
    return this.#status(url)
      .catch((error: unknown) => {
        if (isPermissionDenied(error)) return this.#read(url);
        throw error;
      })
      .catch((error: unknown) => {
        if (error instanceof StoreUnavailableError && !isPermissionDenied(error)) return null;
        throw error;
      });
  }

  async #status(url: string): Promise<Answer> {
    const status = await this.#maintenance.sharedStatus(url);
    const { version, databaseBytes, hasQuotaAlarm } = status;
    const hasLeader = status.leader !== null;
    const id = formatMemberId(status.id);
    const position = `${id} ${status.raftTerm} ${status.appliedIndex}`;
    return { id, hasLeader, version, databaseBytes, hasQuotaAlarm, position };
  }

  /** Checks a member with reads, because etcd 3.5.28 to 31 deny the status call to workers. */
  #read(url: string): Promise<Answer> {
    const range = { key: this.#key, serializable: true, count_only: true };
    return this.#store.requestAt(url, 'answer a read', async ({ kv }) => {
      const { header } = await kv.range(range);
      const hasLeader = await kv.range(range, { interceptors: [requireLeaderMetadata] }).then(
        () => true,
        () => false,
      );
      return { ...noAnswer, id: formatMemberId(header.member_id), hasLeader };
    });
  }
}
