import { createConnection } from 'node:net';
import type { EtcdMember } from '@muster/core/model/update';
import type { Etcd3, IMember } from 'etcd3';
import type { MemberLocation, EtcdMemberDirectory } from '../store/store.ts';
import { translateEtcdError } from './etcd-errors.ts';
import { rejectAfter } from './connect.ts';

const limitMs = 2000;
/** After the others have responded, a previously unresponsive member gets this much longer. */
const graceMs = 100;

type Connect = (endpoint: string) => Etcd3;

interface MemberProbeOptions {
  readonly endpoints: () => readonly string[];
  /** Returns the endpoint that the store's calls go to. */
  readonly inUse: () => string;
  /** Clients with the same generation share a connection. */
  readonly connect: (endpoint: string, generation: number) => Etcd3;
}

/**
 * Lists the members of etcd and checks which of them respond. Each call opens its own clients,
 * because members may advertise other URLs than the configured ones.
 */
export class EtcdMemberPinger implements EtcdMemberDirectory {
  readonly #options: MemberProbeOptions;
  /** The ids of members that have not answered their last probe within `limitMs`. */
  readonly #silent = new Set<string>();
  /** Is negative, so that probes share no gRPC connection with the store. */
  #generation = -1;

  constructor(options: MemberProbeOptions) {
    this.#options = options;
  }

  hostInUse(): string {
    return hostOfEndpoint(this.#options.inUse());
  }

  async locate(): Promise<readonly MemberLocation[]> {
    const clients = this.#openClients();
    const members = await this.#list(clients.connect).finally(clients.close);
    return members.map(({ ID, peerURLs }) => ({
      id: formatMemberId(ID),
      hosts: etcdMemberHostnames(peerURLs, this.#options.endpoints()),
    }));
  }

  /**
   * Checks which members respond. One that was unresponsive last time is asked too, but not waited
   * for. If its response comes late, it counts in the next probe.
   */
  async probe(key: string): Promise<readonly EtcdMember[]> {
    const { connect, close } = this.#openClients();
    let asking: Promise<unknown> = Promise.resolve();
    try {
      const end = performance.now() + limitMs;
      const members = await this.#list(connect);
      for (const id of this.#silent)
        if (!members.some(({ ID }) => ID === id)) this.#silent.delete(id);
      // An advertised URL may not reach its member from here, so responses are matched by id.
      const advertised = members.flatMap(({ clientURLs }) => clientURLs.filter(isRemoteUrl));
      const urls = [...new Set([...this.#options.endpoints(), ...advertised])];
      const answers = urls.map(async (url) => whoAnswers(connect(url), key));
      const asked = members.map(({ ID }) => ({
        wasSilent: this.#silent.has(ID),
        done: this.#await(ID, answers, end),
      }));
      asking = Promise.all(asked.map(({ done }) => done));
      const expected = asked.filter(({ wasSilent }) => !wasSilent);
      await (expected.length === 0 ? asking : Promise.all(expected.map(({ done }) => done)));
      await rejectAfter(graceMs, asking).catch(() => undefined);
      return members.map(({ ID, name, isLearner }) => {
        return { id: formatMemberId(ID), name, isLearner, answers: !this.#silent.has(ID) };
      });
    } finally {
      void asking.then(close);
    }
  }

  /** Waits until `end` for a response from this member, and records whether one came. */
  async #await(id: string, answers: readonly Promise<string>[], end: number): Promise<void> {
    const own = answers.map(async (answer) => {
      if ((await answer) !== id) throw new Error('another member has answered');
    });
    await rejectAfter(Math.max(1, end - performance.now()), Promise.any(own)).then(
      () => this.#silent.delete(id),
      () => this.#silent.add(id),
    );
  }

  async #list(connect: Connect): Promise<readonly IMember[]> {
    // etcd 3.4 ignores `linearizable`, and responds with the member's local view.
    const lists = this.#options
      .endpoints()
      .map(async (url) => connect(url).cluster.memberList({ linearizable: true }));
    try {
      return (await rejectAfter(limitMs, Promise.any(lists))).members;
    } catch (error) {
      const cause: unknown = error instanceof AggregateError ? error.errors[0] : error;
      throw translateEtcdError(cause, this.#options.endpoints().join(', '), 'list its members');
    }
  }

  #openClients(): { readonly connect: Connect; readonly close: () => void } {
    const clients = new Map<string, Etcd3>();
    // A new connection avoids gRPC's backoff, which would notice late that a member is back.
    if (this.#silent.size > 0) this.#generation -= 1;
    const generation = this.#generation;
    return {
      connect: (url) =>
        clients.getOrInsertComputed(url, () => this.#options.connect(url, generation)),
      close: () => {
        for (const client of clients.values()) client.close();
      },
    };
  }
}

/** Returns the id of the member behind a client. Fails unless it has caught up with a leader. */
async function whoAnswers(client: Etcd3, key: string): Promise<string> {
  try {
    return (await client.kv.range({ key: Buffer.from(key), count_only: true })).header.member_id;
  } catch (error) {
    // A learner refuses linearizable reads, so its status is checked instead.
    const { header, isLearner, leader } = await client.maintenance.status();
    if (isLearner && leader !== '0') return header.member_id;
    throw error;
  }
}

/**
 * Returns the hosts of a member's peer URLs. An etcd on a single machine often has only `localhost`
 * there; the hosts of the configured endpoints are then returned instead.
 */
export function etcdMemberHostnames(
  peerUrls: readonly string[],
  endpoints: readonly string[],
): string[] {
  const remote = peerUrls.filter(isRemoteUrl);
  return [...new Set((remote.length > 0 ? remote : endpoints).map(hostOfEndpoint))];
}

export function isRemoteUrl(url: string): boolean {
  return !/^(?:localhost|127\.[\d.]+|0\.0\.0\.0|::1?)$/.test(hostOfEndpoint(url));
}

export function hostOfEndpoint(url: string): string {
  const [, bracketed, plain] = /^https?:\/\/(?:\[(.+)\]|([^:/]+))/.exec(url) ?? [];
  return bracketed ?? plain ?? 'localhost';
}

/** Whether the endpoint accepts a connection within a second. gRPC does not report that step. */
export function acceptsConnections(endpoint: string): Promise<boolean> {
  if (endpoint.startsWith('unix:')) return Promise.resolve(true);
  const port = Number(/:(\d+)\/?$/.exec(endpoint)?.[1]);
  if (!(port > 0 && port < 65_536)) return Promise.resolve(false);
  return new Promise((resolve) => {
    const socket = createConnection({ host: hostOfEndpoint(endpoint), port, timeout: 1000 });
    const end = (isAccepted: boolean) => (): void => {
      socket.destroy();
      resolve(isAccepted);
    };
    socket.on('connect', end(true)).on('timeout', end(false)).on('error', end(false)).unref();
  });
}

/** Formats a member id in hex, as etcdctl does. */
export function formatMemberId(id: string): string {
  return BigInt(id).toString(16);
}
