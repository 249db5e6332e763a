import { readFileSync } from 'node:fs';
import { Duplex } from 'node:stream';
import { noop } from 'cockatiel';
import { Etcd3 } from 'etcd3';
import type { IKeyValue, IOptions, IWatchResponse } from 'etcd3';
import type { StoreChange } from './evidence.ts';

const prefix = '/muster/';
/** A key beside muster's own. */
const counterKey = Buffer.from('/chaos/counter');
const answerWithinMs = 3000;
/** A member answers for itself without the others, so this can be shorter. */
const statusWithinMs = 1000;

/** A record in etcd. */
export type StoredRecord = Omit<StoreChange, 'seenAt'>;

/** The status that a member of etcd reports. */
export interface MemberStatus {
  /** The raft term, which grows by one with each election. */
  readonly term: number;
  readonly role: 'leader' | 'follower' | 'leaderless';
  readonly revision: number;
}

/** One answer of a watch. */
export interface WatchAnswer {
  readonly changes: readonly StoredRecord[];
  /** Not 0: the watch has ended, because etcd has forgotten the revisions before this one. */
  readonly compactedTo: number;
}

/** Talks to etcd without muster's code: with the library etcd3, over the unix sockets of `Links`. */
export class StoreAccess {
  readonly #sockets: readonly string[];
  readonly #tls: ((member: number) => string) | null;
  /** Member → its connection. One that fails is dropped, so that gRPC's backoff never delays a call. */
  readonly #clients = new Map<number, Etcd3>();

  /**
   * @param sockets - one for each member of etcd
   * @param tls - returns the directory `tls` of a member's server, whose files a restore or a join
   * replaces; null: etcd has no TLS
   */
  constructor(sockets: readonly string[], tls: ((member: number) => string) | null = null) {
    this.#sockets = sockets;
    this.#tls = tls;
  }

  /** The numbers of the members, from 1. */
  get members(): readonly number[] {
    return this.#sockets.map((_, i) => i + 1);
  }

  /** Reads all records with a linearizable read. @throws if no member of etcd answers */
  async read(): Promise<{ revision: number; records: readonly StoredRecord[] }> {
    const { header, kvs } = await this.#anyMember(({ kv }) => kv.range(bounds()));
    return { revision: Number(header.revision), records: kvs.map(recordOf) };
  }

  /** Reads all records from one member. @param revision - 0: the present one */
  async readAt(member: number, revision = 0): Promise<readonly StoredRecord[]> {
    const { kvs } = await this.#call(member, ({ kv }) => kv.range({ ...bounds(), revision }));
    return kvs.map(recordOf);
  }

  /** @throws if the member does not confirm the write */
  async writeCounter(member: number, value: number): Promise<void> {
    await this.#call(member, ({ kv }) =>
      kv.put({ key: counterKey, value: Buffer.from(`${value}`) }),
    );
  }

  /** Returns 0 if there is none. */
  async readCounter(member: number): Promise<number> {
    const { kvs } = await this.#call(member, ({ kv }) => kv.range({ key: counterKey }));
    return Number(kvs[0]?.value.toString() ?? 0);
  }

  /** Compacts the history before `revision`. @throws if no member of etcd answers */
  async compact(revision: number): Promise<void> {
    await this.#anyMember(({ kv }) => kv.compact({ revision }));
  }

  /** Ends the lease of a key, if it has one. @throws if no member of etcd answers */
  async endLease(key: string): Promise<void> {
    const { kvs } = await this.#anyMember(({ kv }) => kv.range({ key: Buffer.from(prefix + key) }));
    const ID = kvs[0]?.lease ?? '0';
    if (ID !== '0') await this.#anyMember(({ leaseClient }) => leaseClient.leaseRevoke({ ID }));
  }

  /** Returns null if the member is off, unplugged or hangs. */
  async status(member: number): Promise<MemberStatus | null> {
    try {
      const { header, leader, raftTerm } = await this.#call(member, ({ maintenance }) =>
        maintenance.status({ deadline: Date.now() + statusWithinMs }),
      );
      const facts = { term: Number(raftTerm), revision: Number(header.revision) };
      if (leader === '0') return { ...facts, role: 'leaderless' };
      return { ...facts, role: leader === header.member_id ? 'leader' : 'follower' };
    } catch {
      return null;
    }
  }

  /** Returns the number of the member that leads; null: no member says that it leads. */
  async leader(): Promise<number | null> {
    const all = await Promise.all(this.members.map((member) => this.status(member)));
    return this.members.find((_, i) => all[i]?.role === 'leader') ?? null;
  }

  /** Yields the changes from a revision on. @throws if the member fails or the signal aborts */
  async *watch(member: number, from: number, signal: AbortSignal): AsyncGenerator<WatchAnswer> {
    const client = this.#connect(member);
    try {
      const stream = await client.watchClient.watch();
      if (!(stream instanceof Duplex)) throw new Error('a watch of etcd3 is no stream any more');
      signal.addEventListener('abort', () => stream.cancel(), { once: true });
      if (signal.aborted) stream.cancel();
      stream.write({ create_request: { ...bounds(), start_revision: from } });
      for await (const answer of stream as AsyncIterable<IWatchResponse>) {
        yield { changes: changesOf(answer), compactedTo: Number(answer.compact_revision) };
      }
    } finally {
      client.close();
    }
  }

  /** Closes the connections. They also end with the proxies of `Links`. */
  close(): void {
    for (const client of this.#clients.values()) client.close();
    this.#clients.clear();
  }

  async #anyMember<T>(call: (client: Etcd3) => Promise<T>): Promise<T> {
    let problem: unknown = new Error('etcd has no members');
    for (const member of this.members) {
      try {
        return await this.#call(member, call);
      } catch (error) {
        problem = error;
      }
    }
    throw problem;
  }

  async #call<T>(member: number, call: (client: Etcd3) => Promise<T>): Promise<T> {
    const client = this.#clients.get(member) ?? this.#connect(member);
    this.#clients.set(member, client);
    try {
      return await call(client);
    } catch (error) {
      if (this.#clients.get(member) === client) this.#clients.delete(member);
      client.close();
      throw error;
    }
  }

  #connect(member: number): Etcd3 {
    const socket = this.#sockets[member - 1];
    if (socket === undefined) throw new Error(`etcd has no member ${member}`);
    return new Etcd3(optionsFor(socket, this.#tls?.(member) ?? null));
  }
}

function optionsFor(socket: string, tls: string | null): IOptions {
  const options: IOptions = {
    hosts: `unix:${socket}`,
    // Without a pool of its own, a new client would share the broken connection of an old one.
    grpcOptions: { 'grpc.use_local_subchannel_pool': 1 },
    defaultCallOptions: ({ isStream }) =>
      isStream ? {} : { deadline: Date.now() + answerWithinMs },
    faultHandling: { global: noop, host: () => noop },
  };
  if (tls === null) return options;
  const pem = (name: string): Buffer => readFileSync(`${tls}/${name}.pem`);
  return {
    ...options,
    // The certificate of every server has this name.
    grpcOptions: {
      ...options.grpcOptions,
      'grpc.ssl_target_name_override': 'server.muster.internal',
    },
    credentials: {
      rootCertificate: pem('etcd-ca'),
      certChain: pem('etcd-cert'),
      privateKey: pem('key'),
    },
  };
}

function changesOf({ events }: IWatchResponse): StoredRecord[] {
  return events.map(({ type, kv }) =>
    type === 'Delete'
      ? { revision: Number(kv.mod_revision), key: keyOf(kv), record: null, createRevision: 0 }
      : recordOf(kv),
  );
}

function recordOf(kv: IKeyValue): StoredRecord {
  const key = keyOf(kv);
  // The values of these keys are unit files, not JSON.
  const record: Record<string, unknown> = key.startsWith('file/')
    ? {}
    : JSON.parse(kv.value.toString());
  const revision = Number(kv.mod_revision);
  return { revision, key, record, createRevision: Number(kv.create_revision) };
}

function keyOf({ key }: IKeyValue): string {
  return key.toString().slice(prefix.length);
}

function bounds(): { key: Buffer; range_end: Buffer } {
  return { key: Buffer.from(prefix), range_end: Buffer.from(`${prefix.slice(0, -1)}0`) };
}
