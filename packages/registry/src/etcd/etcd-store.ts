import { randomInt } from 'node:crypto';
import type { Log } from '@muster/core/runtime/log';
import type { Etcd3 } from 'etcd3';
import { connectEtcdMember } from './connect.ts';
import type { EtcdTls } from './connect.ts';
import { hostOfEndpoint, EtcdMemberPinger } from './member-probe.ts';
import { SingleMemberStore } from './member-store.ts';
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
  /** A key prefix that this client may read. Health checks of members read a key below it. */
  readonly prefix?: string;
  /** Receives a message when the store fails over to another member. */
  readonly log?: Log;
}

/** After `reconfigure`, the old connections stay open this long so that their calls can finish. */
const retireMs = 5000;

/** Implements `Store` on a real etcd cluster. The constructor does not connect yet. */
export class EtcdStore extends FailoverStore<SingleMemberStore> {
  readonly members: EtcdMemberPinger;
  #options: EtcdStoreOptions;
  /** The connections from before `reconfigure`, which may still have calls in flight. */
  readonly #retired = new Set<SingleMemberStore>();
  #isClosed = false;

  constructor(options: EtcdStoreOptions) {
    const { prefix = '', log } = options;
    super({ ...membersOf(options), clock: realClock(), log, probeKey: `${prefix}/cluster` });
    this.#options = options;
    this.members = new EtcdMemberPinger({
      endpoints: () => this.#options.endpoints,
      inUse: () => this.choice.current.endpoint,
      connect: (url, generation) =>
        connectEtcdMember(url, url.startsWith('http:') ? undefined : this.#options.tls, generation),
    });
  }

  get endpoints(): readonly string[] {
    return this.#options.endpoints;
  }

  nearestMembers(): readonly SingleMemberStore[] {
    const { all } = this.choice;
    const own = all.filter(({ endpoint }) => hostOfEndpoint(endpoint) === this.#options.ownAddress);
    return own.length > 0 ? own : all;
  }

  /** Switches to other endpoints or certificates. Pending calls continue, and open watches fail. */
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
    return connectEtcdMember(endpoint, this.#options.tls, -randomInt(1, 2 ** 32));
  }

  /** Returns a store that talks to only one member. The caller has to close it. */
  at(endpoint: string): EtcdStore {
    return new EtcdStore({ ...this.#options, endpoints: [endpoint] });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** Makes an etcd call that `Store` lacks. @param doing - as for `translateEtcdError` */
  request<T>(doing: string, call: (client: Etcd3) => Promise<T>): Promise<T> {
    return this.call((member) => member.request(doing, call));
  }

  /** Sends a call without retries to one member, which need not be a configured endpoint. */
  async requestAt<T>(
    endpoint: string,
    doing: string,
    call: (client: Etcd3) => Promise<T>,
    deadlineMs?: number,
  ): Promise<T> {
    const known = this.choice.all.find((member) => member.endpoint === endpoint);
    if (known !== undefined) return known.request(doing, call, deadlineMs);
    const tls = endpoint.startsWith('http:') ? undefined : this.#options.tls;
    const member = new SingleMemberStore({ endpoint, tls, title: endpoint });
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

function membersOf(options: EtcdStoreOptions): MemberConnections<SingleMemberStore> {
  const { endpoints, tls, ownAddress } = options;
  const title = endpoints.join(', ');
  // Machines without a local member start with a random one, which spreads the load.
  const first = randomInt(Math.max(1, endpoints.length));
  const all = [...endpoints.slice(first), ...endpoints.slice(0, first)].map(
    (endpoint) => new SingleMemberStore({ endpoint, tls, title }),
  );
  return { all, own: all.find(({ endpoint }) => hostOfEndpoint(endpoint) === ownAddress) };
}
