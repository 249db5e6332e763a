import { randomInt } from 'node:crypto';
import type { Log } from '@muster/core';
import type { Etcd3 } from 'etcd3';
import { connect } from './connect.ts';
import type { EtcdTls } from './connect.ts';
import { hostOf, MemberProbe } from './member-probe.ts';
import { MemberStore } from './member-store.ts';
import { FailoverStore } from '../store/failover-store.ts';
import type { MemberConnections } from '../store/member-choice.ts';
import { realClock } from '../store/real-clock.ts';

export interface EtcdOptions {
  /** At least one of `http://host:port`, `https://host:port` or `unix:/absolute/path`. */
  readonly endpoints: readonly string[];
  readonly tls?: EtcdTls;
}

export interface EtcdStoreOptions extends EtcdOptions {
  /** The IP address of this machine. An endpoint with it is preferred to the others. */
  readonly ownAddress?: string | null;
  /** A prefix of keys that this client may read. */
  readonly prefix?: string;
  /** Gets a line when another member is used. */
  readonly log?: Log;
}

/** Calls on the connections of former options have ended after this time. */
const retireMs = 5000;

/** The store on a real etcd. The constructor does not connect yet. */
export class EtcdStore extends FailoverStore<MemberStore> {
  readonly members: MemberProbe;
  #options: EtcdStoreOptions;
  /** Connections of former options, which may still have calls. */
  readonly #retired = new Set<MemberStore>();
  #isClosed = false;

  constructor(options: EtcdStoreOptions) {
    const { prefix = '', log } = options;
    super({ ...membersOf(options), clock: realClock(), log, probeKey: `${prefix}/cluster` });
    this.#options = options;
    this.members = new MemberProbe({
      endpoints: () => this.#options.endpoints,
      inUse: () => this.choice.current.endpoint,
      connect: (url, generation) =>
        connect(url, url.startsWith('http:') ? undefined : this.#options.tls, generation),
    });
  }

  get endpoints(): readonly string[] {
    return this.#options.endpoints;
  }

  /** Uses other members or certificates from now on. Open calls go on, and open watches fail. */
  reconfigure(options: EtcdOptions): void {
    if (this.#isClosed) return;
    this.#options = { ...this.#options, ...options };
    const former = this.choice.all;
    this.choice.replace(membersOf(this.#options));
    for (const member of former) {
      this.#retired.add(member);
      setTimeout(() => {
        if (this.#retired.delete(member)) void member.close();
      }, retireMs).unref();
    }
  }

  /** Returns a client with a connection of its own to one member. The caller has to close it. */
  connectTo(endpoint: string): Etcd3 {
    return connect(endpoint, this.#options.tls, -randomInt(1, 2 ** 32));
  }

  /** Returns a store that asks only one member. The caller has to close it. */
  at(endpoint: string): EtcdStore {
    return new EtcdStore({ ...this.#options, endpoints: [endpoint] });
  }

  /** Makes a call that is no part of `Store`. @param doing - as for `translateEtcdError` */
  request<T>(doing: string, call: (client: Etcd3) => Promise<T>): Promise<T> {
    return this.call((member) => member.request(doing, call));
  }

  /** Makes one attempt at one member, which need not be among the endpoints. */
  async requestAt<T>(
    endpoint: string,
    doing: string,
    call: (client: Etcd3) => Promise<T>,
    deadlineMs?: number,
  ): Promise<T> {
    const known = this.choice.all.find((member) => member.endpoint === endpoint);
    if (known !== undefined) return known.request(doing, call, deadlineMs);
    const tls = endpoint.startsWith('http:') ? undefined : this.#options.tls;
    const member = new MemberStore({ endpoint, tls, title: endpoint });
    try {
      return await member.request(doing, call, deadlineMs);
    } finally {
      await member.close();
    }
  }

  override async close(): Promise<void> {
    this.#isClosed = true;
    const retired = [...this.#retired];
    this.#retired.clear();
    await Promise.all([super.close(), ...retired.map((member) => member.close())]);
  }
}

function membersOf({
  endpoints,
  tls,
  ownAddress,
}: EtcdStoreOptions): MemberConnections<MemberStore> {
  const title = endpoints.join(', ');
  // Machines without a member begin with a random one, which spreads them over all members.
  const first = randomInt(Math.max(1, endpoints.length));
  const all = [...endpoints.slice(first), ...endpoints.slice(0, first)].map(
    (endpoint) => new MemberStore({ endpoint, tls, title }),
  );
  return { all, own: all.find(({ endpoint }) => hostOf(endpoint) === ownAddress) };
}
