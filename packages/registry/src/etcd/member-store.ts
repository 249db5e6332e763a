import { fallbackOnError } from '@muster/core/runtime/errors';
import type { MusterError } from '@muster/core/runtime/errors';
import type { Etcd3 } from 'etcd3';
import { connectEtcdMember, rejectAfter } from './connect.ts';
import type { EtcdTls } from './connect.ts';
import { isConnectionRefused, translateEtcdError } from './etcd-errors.ts';
import { rangeRequestBounds } from './etcd-messages.ts';
import { EtcdWatch } from './etcd-watch.ts';
import { LeaseKeepaliveStreams } from './keepalive-streams.ts';
import { readRaftLogPosition } from './log-position.ts';
import { acceptsConnections } from './member-probe.ts';
import { maxCallMs, MemberTimeouts } from './member-timeouts.ts';
import { sendTxn } from './raw-calls.ts';
import type { MemberConnection } from '../store/member-choice.ts';
import { CompactedError, MemberUnavailableError } from '../store/store.ts';
import type {
  LeaseGrant,
  LeaseTimeToLive,
  RaftLogPosition,
  LeaseRenewal,
  Txn,
  TxnResult,
  Watch,
  WatchListener,
  WatchRange,
} from '../store/store.ts';

interface MemberStoreOptions {
  readonly endpoint: string;
  readonly tls: EtcdTls | undefined;
  /** Names etcd in errors: all endpoints, as a user sees an error only if no member responds. */
  readonly title: string;
}

interface Connection {
  readonly client: Etcd3;
  readonly keepalives: LeaseKeepaliveStreams;
  openWatches: number;
  /** The start time of the first call without a response. Null if the last call got one. */
  unansweredSince: number | null;
  /** The member has refused the connection. gRPC then fails all calls until its backoff is over. */
  isRefused: boolean;
}

/**
 * A call ends this long after its deadline at the latest. gRPC's deadlines alone are not enough:
 * they are times of the wall clock, which can be changed.
 */
const deadlineSlackMs = 500;

/** Talks to one member of a real etcd. It connects with the first call, and never retries. */
export class SingleMemberStore implements MemberConnection {
  readonly endpoint: string;
  readonly #options: MemberStoreOptions;
  readonly #timeouts = new MemberTimeouts();
  #connection: Connection | null = null;
  #generation = 0;
  #isClosed = false;

  constructor(options: MemberStoreOptions) {
    this.#options = options;
    this.endpoint = options.endpoint;
  }

  /** Makes an etcd call that `Store` lacks. @param doing - as for `translateEtcdError` */
  request<T>(doing: string, call: (client: Etcd3) => Promise<T>, deadlineMs?: number): Promise<T> {
    return this.#call(doing, ({ client }) => call(client), deadlineMs);
  }

  txn(txn: Txn): Promise<TxnResult> {
    return this.request('answer a transaction', (client) => sendTxn(client, txn));
  }

  async grantLease(ttlSeconds: number): Promise<LeaseGrant> {
    const { ID, TTL, header } = await this.request('grant a lease', (client) =>
      client.leaseClient.leaseGrant({ TTL: Math.max(1, Math.ceil(ttlSeconds)) }),
    );
    return { lease: ID, ttlSeconds: Number(TTL), raftTerm: Number(header.raft_term) };
  }

  renewLease(lease: string, deadlineMs: number): Promise<LeaseRenewal> {
    const limitMs = this.#timeouts.renewalMs(Math.max(1, deadlineMs));
    const renew = ({ keepalives }: Connection) => keepalives.renew(lease, limitMs);
    return this.#call('renew a lease', renew, limitMs);
  }

  async leaseLeft(lease: string): Promise<LeaseTimeToLive | null> {
    const left = await this.request('report the time to live of a lease', (client) =>
      client.leaseClient.leaseTimeToLive({ ID: lease }),
    );
    const leftSeconds = Number(left.TTL);
    if (leftSeconds < 0) return null;
    const raftTerm = Number(left.header.raft_term);
    return { leftSeconds, grantedSeconds: Number(left.grantedTTL), raftTerm };
  }

  async revokeLease(lease: string): Promise<void> {
    await this.request('revoke a lease', (client) =>
      client.leaseClient.leaseRevoke({ ID: lease }).catch((error: unknown) => {
        // The lease has already ended, perhaps through an earlier attempt whose response was lost.
        if (!String(error).includes('lease not found')) throw error;
      }),
    );
  }

  logPosition(key: string): Promise<RaftLogPosition> {
    return this.request('report the position of its log', (client) =>
      readRaftLogPosition(client, key),
    );
  }

  async compact(revision: number): Promise<void> {
    const compacted = this.request('compact', (client) => client.kv.compact({ revision }));
    await compacted.catch(fallbackOnError(CompactedError, null));
  }

  watch(ranges: readonly WatchRange[], listener: WatchListener): Watch {
    const connection = this.#connect();
    const began = performance.now();
    return new EtcdWatch({
      client: connection.client.watchClient,
      requests: ranges.map(({ range, from, withBefore = false }) => ({
        ...rangeRequestBounds(range),
        start_revision: from,
        prev_kv: withBefore,
        // With previous values, the events of many revisions can exceed the size of a message.
        fragment: withBefore,
      })),
      openWithinMs: this.#timeouts.silenceMs,
      translate: (error) => this.#translate(connection, error, 'keep a watch open'),
      // gRPC does not notice a connection that was accepted but never responds.
      onOpenTimeout: () => {
        connection.unansweredSince ??= began;
      },
      onOpenChange: (isOpen) => {
        connection.openWatches += isOpen ? 1 : -1;
        if (isOpen) connection.unansweredSince = null;
      },
      listener,
    });
  }

  /** Closes the connection for good, so that later calls fail. */
  async close(): Promise<void> {
    this.#isClosed = true;
    if (this.#connection !== null) disconnect(this.#connection);
  }

  /**
   * Returns the connection, or a new one after a refusal or a long time without a response. The
   * kernel retransmits with backoff, so after an outage of 30 s it could take 30 s more to recover.
   */
  #connect(): Connection {
    const [old, timeouts] = [this.#connection, this.#timeouts];
    if (old !== null) {
      const now = performance.now();
      const isSilent = now - (old.unansweredSince ?? now) >= timeouts.silenceMs;
      // An open watch shows that the connection works, so reconnecting would not help.
      if (old.openWatches > 0 || !(old.isRefused || isSilent) || this.#isClosed) return old;
      disconnect(old);
      this.#generation += 1;
      if (old.isRefused) timeouts.reconnected(false);
      else void acceptsConnections(this.endpoint).then((accepts) => timeouts.reconnected(accepts));
    }
    const client = connectEtcdMember(this.endpoint, this.#options.tls, this.#generation, timeouts);
    const keepalives = new LeaseKeepaliveStreams(client);
    this.#connection = {
      client,
      keepalives,
      openWatches: 0,
      unansweredSince: null,
      isRefused: false,
    };
    if (this.#isClosed) disconnect(this.#connection);
    return this.#connection;
  }

  async #call<T>(
    doing: string,
    call: (connection: Connection) => Promise<T>,
    deadlineMs = this.#timeouts.callMs,
  ): Promise<T> {
    const connection = this.#connect();
    const began = performance.now();
    try {
      const answer = await rejectAfter(deadlineMs + deadlineSlackMs, call(connection));
      connection.unansweredSince = null;
      connection.isRefused = false;
      // A call with a longer deadline of its own, such as a defragmentation, is slow by nature.
      if (deadlineMs <= maxCallMs) this.#timeouts.answered(performance.now() - began);
      return answer;
    } catch (cause) {
      const error = this.#translate(connection, cause, doing);
      const isSilent = error instanceof MemberUnavailableError;
      connection.unansweredSince = isSilent ? (connection.unansweredSince ?? began) : null;
      throw error;
    }
  }

  #translate(connection: Connection, cause: unknown, doing: string): MusterError {
    connection.isRefused ||= isConnectionRefused(cause);
    return translateEtcdError(cause, this.#options.title, doing);
  }
}

function disconnect({ client, keepalives }: Connection): void {
  keepalives.close();
  client.close();
}
