import { StoreUnavailableError } from '@muster/core';
import { ExponentialBackoff, handleWhen, noop, retry } from 'cockatiel';
import type { IPolicy } from 'cockatiel';
import { Etcd3, GRPCResourceExhastedError, isRecoverableError } from 'etcd3';
import type { IOptions } from 'etcd3';
import { isOutdatedUser, translateEtcdError } from './etcd-errors.ts';
import { bounds } from './etcd-messages.ts';
import { openEtcdWatch } from './etcd-watch.ts';
import { KeepaliveStreams } from './keepalive-streams.ts';
import { LogReader } from './log-reader.ts';
import { MemberProbe } from './member-probe.ts';
import { sendTxn, withRawMessages } from './raw-calls.ts';
import { Renewer } from './renewer.ts';
import { omitIpServerNames } from './server-names.ts';
import { within } from './within.ts';
import { isAnswer } from '../store/connectivity.ts';
import { CompactedError } from '../store/store.ts';
import type {
  LogPosition,
  Renewal,
  Store,
  Txn,
  TxnResult,
  Watch,
  WatchListener,
  WatchRange,
} from '../store/store.ts';

export interface EtcdOptions {
  /** At least one of `http://host:port`, `https://host:port` or `unix:/absolute/path`. */
  readonly endpoints: readonly string[];
  /** Certificates in PEM. `cert` and `key` belong to the client; set both or neither. */
  readonly tls?: EtcdTls;
}

interface EtcdTls {
  readonly ca: Buffer;
  readonly cert?: Buffer;
  readonly key?: Buffer;
}

/** The deadline for one attempt of a unary call. */
const callDeadlineMs = 2000;
/**
 * The limit for a call with all its attempts. gRPC's deadlines alone are not enough: they are times
 * of the wall clock, which can be changed.
 */
const callLimitMs = 10_000;
/** How long after its deadline gRPC may report that a call has failed. */
const deadlineSlackMs = 500;
const watchOpenMs = 5000;
/** A client that gets no answer for this long is replaced, to get new connections. */
const maxSilenceMs = 5000;

/** The store on a real etcd. The constructor does not connect yet. */
export class EtcdStore implements Store {
  #options: EtcdOptions;
  #endpoints: string;
  #generation = 0;
  #client: Etcd3;
  /** One client for each member. gRPC lets them share the connections of `#client`. */
  #clients: readonly Etcd3[];
  #renewer: Renewer;
  #keepalives: readonly KeepaliveStreams[] = [];
  #logReader: LogReader;
  /**
   * When the first call began that got no answer since the last answer. null: the last call was
   * answered.
   */
  #unansweredSince: number | null = null;
  readonly #openWatches = new WeakMap<Etcd3, number>();
  /** Clients of former options, which may still have calls or watches. */
  readonly #retired = new Set<Etcd3>();
  #closed = false;

  constructor(options: EtcdOptions) {
    this.#options = options;
    this.#endpoints = options.endpoints.join(', ');
    this.#client = connect(options, 0);
    this.#clients = this.#clientsOfMembers();
    this.#renewer = this.#createRenewer();
    this.#logReader = new LogReader(this.#clients);
  }

  get members(): MemberProbe {
    return new MemberProbe(this.#options.endpoints, (url) => {
      const secure = url.startsWith('http:') ? {} : this.#options;
      return connect({ ...secure, endpoints: [url] }, this.#generation);
    });
  }

  /** Uses other members or certificates from now on. Calls and watches that are open go on. */
  reconfigure(options: EtcdOptions): void {
    if (this.#closed) return;
    this.#options = options;
    this.#endpoints = options.endpoints.join(', ');
    for (const client of this.#connectAnew()) this.#retire(client);
  }

  /** Returns a store that asks only one member. The caller has to close it. */
  at(endpoint: string): EtcdStore {
    return new EtcdStore({ ...this.#options, endpoints: [endpoint] });
  }

  /** Makes a call that is no part of `Store`. @param doing - as for `translateEtcdError` */
  request<T>(doing: string, call: (client: Etcd3) => Promise<T>): Promise<T> {
    return this.#call(doing, call);
  }

  txn(txn: Txn): Promise<TxnResult> {
    return this.#call('answer a transaction', (client) => sendTxn(client, txn));
  }

  async grantLease(ttlSeconds: number): Promise<{ lease: string; ttlSeconds: number }> {
    const granted = await this.#call('grant a lease', (client) =>
      client.leaseClient.leaseGrant({ TTL: Math.max(1, Math.ceil(ttlSeconds)) }),
    );
    return { lease: granted.ID, ttlSeconds: Number(granted.TTL) };
  }

  renewLease(lease: string, deadlineMs: number, attempt = 0): Promise<Renewal> {
    const renew = (): Promise<Renewal> => this.#renewer.renew(lease, deadlineMs, attempt);
    return this.#call('renew a lease', renew, deadlineMs + deadlineSlackMs);
  }

  async leaseLeft(lease: string): Promise<{ leftSeconds: number; grantedSeconds: number } | null> {
    const left = await this.#call('report the time to live of a lease', (client) =>
      client.leaseClient.leaseTimeToLive({ ID: lease }),
    );
    const leftSeconds = Number(left.TTL);
    return leftSeconds < 0 ? null : { leftSeconds, grantedSeconds: Number(left.grantedTTL) };
  }

  async revokeLease(lease: string): Promise<void> {
    await this.#call('revoke a lease', (client) =>
      client.leaseClient.leaseRevoke({ ID: lease }).catch((error: unknown) => {
        // The lease has already ended, perhaps through an earlier attempt whose answer was lost.
        if (!String(error).includes('lease')) throw error;
      }),
    );
  }

  logPosition(key: string): Promise<LogPosition | null> {
    return this.#call('report the position of its log', () => this.#logReader.read(key));
  }

  async compact(revision: number): Promise<void> {
    try {
      await this.#call('compact', (client) => client.kv.compact({ revision }));
    } catch (error) {
      if (!(error instanceof CompactedError)) throw error;
    }
  }

  watch(ranges: readonly WatchRange[], listener: WatchListener): Watch {
    const client = this.#client;
    return openEtcdWatch({
      client: client.watchClient,
      requests: ranges.map(({ range, from, withBefore = false }) => ({
        ...bounds(range),
        start_revision: from,
        prev_kv: withBefore,
        // With previous values, the events of many revisions can exceed the maximum size of a
        // message.
        fragment: withBefore,
      })),
      openWithinMs: watchOpenMs,
      translate: (error) => translateEtcdError(error, this.#endpoints, 'keep a watch open'),
      // gRPC does not notice a connection that was accepted but never answers.
      onOpenTimeout: () => this.#replace(client),
      onOpenChange: (isOpen) =>
        this.#openWatches.set(client, this.#watchesOf(client) + (isOpen ? 1 : -1)),
      listener,
    });
  }

  close(): Promise<void> {
    this.#closed = true;
    this.#closeKeepalives();
    for (const client of new Set([this.#client, ...this.#clients, ...this.#retired]))
      client.close();
    return Promise.resolve();
  }

  #watchesOf(client: Etcd3): number {
    return this.#openWatches.get(client) ?? 0;
  }

  /** Closes a client when it is no longer used. A broken watch would count as an outage. */
  #retire(client: Etcd3): void {
    this.#retired.add(client);
    setTimeout(() => {
      if (this.#watchesOf(client) > 0 && !this.#closed) return this.#retire(client);
      this.#retired.delete(client);
      client.close();
    }, callLimitMs).unref();
  }

  #replace(hung: Etcd3): void {
    if (this.#closed || this.#client !== hung) return;
    for (const client of this.#connectAnew()) client.close();
  }

  /** @returns the former clients */
  #connectAnew(): ReadonlySet<Etcd3> {
    this.#generation += 1;
    this.#unansweredSince = null;
    const former = new Set([this.#client, ...this.#clients]);
    this.#client = connect(this.#options, this.#generation);
    this.#clients = this.#clientsOfMembers();
    this.#closeKeepalives();
    this.#renewer = this.#createRenewer();
    this.#logReader = new LogReader(this.#clients);
    return former;
  }

  #createRenewer(): Renewer {
    this.#keepalives = this.#clients.map((client) => new KeepaliveStreams(client));
    return new Renewer(this.#keepalives.map((streams) => streams.renew.bind(streams)));
  }

  #closeKeepalives(): void {
    for (const streams of this.#keepalives) streams.close();
  }

  #clientsOfMembers(): readonly Etcd3[] {
    const { endpoints } = this.#options;
    if (endpoints.length === 1) return [this.#client];
    return endpoints.map((endpoint) => {
      const options = { ...this.#options, endpoints: [endpoint] };
      return connect(options, this.#generation);
    });
  }

  async #call<T>(
    doing: string,
    call: (client: Etcd3) => Promise<T>,
    limitMs = callLimitMs,
  ): Promise<T> {
    const client = this.#client;
    const began = performance.now();
    try {
      const answer = await within(limitMs, call(client));
      this.#unansweredSince = null;
      return answer;
    } catch (cause) {
      const error = translateEtcdError(cause, this.#endpoints, doing);
      if (isOutage(error)) this.#recordUnanswered(client, began);
      throw error;
    }
  }

  /**
   * Replaces the client after `maxSilenceMs` without an answer. The kernel retries a connection at
   * growing intervals: after 30 s without a network it would notice the network up to 30 s late.
   */
  #recordUnanswered(client: Etcd3, began: number): void {
    // While a watch is open the connection works, and etcd itself does not answer.
    if (this.#client !== client || this.#watchesOf(client) > 0) return;
    this.#unansweredSince ??= began;
    if (performance.now() - this.#unansweredSince >= maxSilenceMs) this.#replace(client);
  }
}

function isOutage(error: Error): boolean {
  return error instanceof StoreUnavailableError && !isAnswer(error);
}

function connect(options: EtcdOptions, generation: number): Etcd3 {
  const client = new Etcd3(clientOptions(options, generation));
  if (options.endpoints.some((endpoint) => endpoint.startsWith('https:'))) {
    omitIpServerNames(client);
  }
  return client;
}

/**
 * @param generation - a new number gives the client its own connections, because gRPC shares
 * connections between clients with equal options
 */
function clientOptions({ endpoints, tls }: EtcdOptions, generation: number): IOptions {
  return {
    hosts: [...endpoints],
    ...(tls === undefined ? {} : { credentials: credentials(tls) }),
    grpcOptions: {
      'grpc.primary_user_agent': `muster/${generation}`,
      // etcd closes connections that ping more often than every 5 s.
      'grpc.keepalive_time_ms': 6000,
      'grpc.keepalive_timeout_ms': 2000,
      'grpc.keepalive_permit_without_calls': 0,
      'grpc.initial_reconnect_backoff_ms': 100,
      'grpc.max_reconnect_backoff_ms': 1000,
      'grpc.max_receive_message_length': 64 << 20,
      'grpc-node.flow_control_window': 1 << 20,
      // etcd is never behind a proxy, even if http_proxy is set.
      'grpc.enable_http_proxy': 0,
      // channelz keeps statistics of each call, which muster does not use.
      'grpc.enable_channelz': 0,
      callInvocationTransformer: withRawMessages,
    },
    defaultCallOptions: (context) =>
      context.isStream ? {} : { deadline: Date.now() + callDeadlineMs },
    faultHandling: {
      // etcd3's default circuit breaker would refuse all calls for 5 s, even if etcd is back.
      host: () => keepConnections,
      global: retry(
        handleWhen((error) => isRecoverableError(error) || isOutdatedUser(error)),
        {
          maxAttempts: 2,
          backoff: new ExponentialBackoff({ initialDelay: 50, maxDelay: 500 }),
        },
      ),
    },
  };
}

/**
 * Hides the gRPC error RESOURCE_EXHAUSTED from etcd3, which would drop all connections to the
 * member with their watches. etcd also returns this error when it is full or an answer is too
 * large.
 */
const keepConnections: IPolicy = {
  _altReturn: noop._altReturn,
  onSuccess: noop.onSuccess,
  onFailure: noop.onFailure,
  execute: async (act, signal) => {
    try {
      return await noop.execute(act, signal);
    } catch (error) {
      if (error instanceof GRPCResourceExhastedError) {
        throw new Error(error.message, { cause: error });
      }
      throw error;
    }
  },
};

function credentials({ ca, cert, key }: EtcdTls): NonNullable<IOptions['credentials']> {
  return {
    rootCertificate: ca,
    ...(cert === undefined ? {} : { certChain: cert }),
    ...(key === undefined ? {} : { privateKey: key }),
  };
}
