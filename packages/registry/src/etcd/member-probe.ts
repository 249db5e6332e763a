import type { EtcdMember } from '@muster/core';
import type { Etcd3, IMember } from 'etcd3';
import type { MemberLocation, StoreMembers } from '../store/members.ts';
import { translateEtcdError } from './etcd-errors.ts';
import { within } from './within.ts';

const limitMs = 2000;

type Connect = (endpoint: string) => Etcd3;

/**
 * Asks the members of a real etcd. Each call has clients of its own, because etcd3 drops the
 * watches of a client whose call has failed.
 */
export class MemberProbe implements StoreMembers {
  readonly #endpoints: readonly string[];
  readonly #connect: Connect;

  constructor(endpoints: readonly string[], connect: Connect) {
    this.#endpoints = endpoints;
    this.#connect = connect;
  }

  locate(): Promise<readonly MemberLocation[]> {
    return this.#withClients(async (connect) => {
      const members = await this.#list(connect);
      return members.map(({ ID, peerURLs }) => ({
        id: hex(ID),
        hosts: memberHosts(peerURLs, this.#endpoints),
      }));
    });
  }

  probe(key: string): Promise<readonly EtcdMember[]> {
    return this.#withClients(async (connect) => {
      const end = performance.now() + limitMs;
      const members = await this.#list(connect);
      // A member may advertise an address that is of no use here, so the id in the answer decides.
      const advertised = members.flatMap(({ clientURLs }) => clientURLs.filter(isRemote));
      const urls = [...new Set([...this.#endpoints, ...advertised])];
      const answers = urls.map(async (url) => whoAnswers(connect(url), key));
      const asked = members.map(async ({ ID, name, isLearner }) => {
        const own = answers.map(async (answer) => {
          if ((await answer) !== ID) throw new Error('another member has answered');
        });
        const answered = within(Math.max(1, end - performance.now()), Promise.any(own));
        return {
          id: hex(ID),
          name,
          isLearner,
          answers: await answered.then(
            () => true,
            () => false,
          ),
        };
      });
      return Promise.all(asked);
    });
  }

  async #list(connect: Connect): Promise<readonly IMember[]> {
    // etcd 3.4 ignores `linearizable`, and answers from what that member knows.
    const lists = this.#endpoints.map(async (url) =>
      connect(url).cluster.memberList({ linearizable: true }),
    );
    try {
      return (await within(limitMs, Promise.any(lists))).members;
    } catch (error) {
      const cause: unknown = error instanceof AggregateError ? error.errors[0] : error;
      throw translateEtcdError(cause, this.#endpoints.join(', '), 'list its members');
    }
  }

  async #withClients<T>(use: (connect: Connect) => Promise<T>): Promise<T> {
    const clients = new Map<string, Etcd3>();
    try {
      return await use((url) => {
        const client = clients.get(url) ?? this.#connect(url);
        clients.set(url, client);
        return client;
      });
    } finally {
      for (const client of clients.values()) client.close();
    }
  }
}

/** Returns the member's id. It answers this read only when it has caught up with a leader. */
async function whoAnswers(client: Etcd3, key: string): Promise<string> {
  try {
    return (await client.kv.range({ key: Buffer.from(key), count_only: true })).header.member_id;
  } catch (error) {
    // A learner refuses such reads.
    const { header, isLearner, leader } = await client.maintenance.status();
    if (isLearner && leader !== '0') return header.member_id;
    throw error;
  }
}

/**
 * Returns the hosts of a member's peer URLs. An etcd on a single machine often has `localhost`
 * there, which says nothing: it then runs where the configured endpoints lead.
 */
export function memberHosts(peerUrls: readonly string[], endpoints: readonly string[]): string[] {
  const remote = peerUrls.filter(isRemote);
  return [...new Set((remote.length > 0 ? remote : endpoints).map(hostOf))];
}

function isRemote(url: string): boolean {
  return !/^(?:localhost|127\.[\d.]+|0\.0\.0\.0|::1?)$/.test(hostOf(url));
}

function hostOf(url: string): string {
  const [, bracketed, plain] = /^https?:\/\/(?:\[(.+)\]|([^:/]+))/.exec(url) ?? [];
  return bracketed ?? plain ?? 'localhost';
}

/** Writes an id as etcdctl does. */
function hex(id: string): string {
  return BigInt(id).toString(16);
}
