import type { Etcd3, ILeaseKeepAliveResponse } from 'etcd3';
import { revisionFromInt64 } from './etcd-messages.ts';
import { rejectAfter, removeEtcd3ErrorListener } from './connect.ts';
import type { LeaseRenewal } from '../store/store.ts';

type GrpcStream = Awaited<ReturnType<Etcd3['leaseClient']['leaseKeepAlive']>>;

/** A slow etcd gets each renewal twice, and new streams for that would keep it slow. */
const maxIdle = 2;

/**
 * Sends lease keepalives to one member of etcd. Opening a stream costs more than a keepalive, so a
 * stream is reused after a response. Each stream carries one keepalive at a time, so none is
 * queued, and a late response cannot be mistaken for that of a later keepalive.
 */
export class LeaseKeepaliveStreams {
  readonly #client: Etcd3;
  #idle: KeepaliveStream[] = [];
  #isClosed = false;

  constructor(client: Etcd3) {
    this.#client = client;
  }

  async renew(lease: string, limitMs: number): Promise<LeaseRenewal> {
    this.#idle = this.#idle.filter(({ isOpen }) => isOpen);
    const stream =
      this.#idle.pop() ?? new KeepaliveStream(await this.#client.leaseClient.leaseKeepAlive());
    try {
      const { TTL, header } = await rejectAfter(limitMs, stream.send(lease));
      if (this.#isClosed || this.#idle.length >= maxIdle) stream.close();
      else this.#idle.push(stream);
      return {
        ttlSeconds: Number(TTL),
        revision: revisionFromInt64(header.revision),
        raftTerm: Number(header.raft_term),
        sentAfterMs: 0,
      };
    } catch (error) {
      stream.close();
      throw error;
    }
  }

  /** Closes the idle streams. Keepalives that are in flight continue. */
  close(): void {
    this.#isClosed = true;
    for (const stream of this.#idle.splice(0)) stream.close();
  }
}

class KeepaliveStream {
  readonly #stream: GrpcStream;
  #resolve: ((answer: ILeaseKeepAliveResponse) => void) | null = null;
  #reject: ((error: Error) => void) | null = null;
  isOpen = true;

  constructor(stream: GrpcStream) {
    this.#stream = stream;
    removeEtcd3ErrorListener(stream);
    stream
      .on('data', (answer) => this.#resolve?.(answer))
      .on('error', (error) => this.#fail(error))
      .on('end', () => this.#fail(new Error('the keepalive stream ended without an answer')));
  }

  send(lease: string): Promise<ILeaseKeepAliveResponse> {
    return new Promise((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
      this.#stream.write({ ID: lease });
    });
  }

  close(): void {
    this.isOpen = false;
    this.#stream.cancel();
  }

  #fail(error: Error): void {
    this.isOpen = false;
    this.#reject?.(error);
  }
}
