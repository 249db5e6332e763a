import type { Revision } from '@muster/core/model/unit';
import type { VirtualClock } from '@muster/core/testing/virtual-clock';
import type { SimEtcd } from './etcd.ts';
import type { SimMember } from './member.ts';
import { silenceMs } from './network.ts';
import type { OpenWatch } from './network.ts';
import type { Random } from '../random.ts';

/**
 * The way from a machine to one endpoint of etcd, and what that endpoint can do now. The faults of
 * the machine's own connection come on top: see `Network`.
 */
export interface Route {
  readonly endpoint: string;
  refuses(): boolean;
  /** Whether requests and answers get through. */
  carries(): boolean;
  /** A request does not get through: it is kept until the way is free, or it is lost. */
  hold(arrive: () => void): void;
  /** Whether the endpoint has a leader. */
  serves(): boolean;
  /** Waits as a read does while the endpoint has no leader, at most until this virtual ms. */
  untilServes(until: number): Promise<'serves' | 'leader changed' | 'too late'>;
  /** See `SimEtcd.deposedAt`. */
  deposedAt(): Revision | null;
  acceptsWatches(): boolean;
  /** Lets the watch fail or go on when the endpoint changes. @returns removes the watch */
  addWatch(watch: OpenWatch): () => void;
}

/** The route to an etcd that runs beside the machines. Only `Network` disturbs it. */
export const directRoute: Route = {
  endpoint: 'etcd',
  refuses: () => false,
  carries: () => true,
  hold: () => undefined,
  serves: () => true,
  untilServes: () => Promise.resolve('serves'),
  deposedAt: () => null,
  acceptsWatches: () => true,
  addWatch: () => () => undefined,
};

interface MemberRouteOptions {
  readonly machine: string;
  readonly member: SimMember;
  readonly etcd: SimEtcd;
  readonly clock: VirtualClock;
  readonly random: Random;
}

/** A member ends its watches after three election timeouts without a leader. */
const noLeaderMs = 3_000;

/** The route to the member of etcd on a server. */
export class MemberRoute implements Route {
  readonly endpoint: string;
  readonly #options: MemberRouteOptions;

  constructor(options: MemberRouteOptions) {
    this.#options = options;
    this.endpoint = options.member.id;
  }

  refuses(): boolean {
    return this.#meets('refusing');
  }

  carries(): boolean {
    return this.#meets('running');
  }

  hold(arrive: () => void): void {
    const { etcd, member, random } = this.#options;
    if (member.hasEnded || random.chance(0.5)) return;
    const { run } = member;
    const remove = etcd.onChange(() => {
      if (member.run === run && !this.carries()) return;
      remove();
      if (member.run === run) arrive();
    });
  }

  serves(): boolean {
    return this.#options.etcd.serves(this.#options.member);
  }

  untilServes(until: number): ReturnType<Route['untilServes']> {
    const { etcd, clock } = this.#options;
    const { term } = etcd;
    return new Promise((resolve) => {
      const remove = etcd.onChange(() => {
        if (!this.serves()) return;
        remove();
        resolve(etcd.term === term ? 'serves' : 'leader changed');
      });
      clock.after(until - clock.monotonic(), () => {
        remove();
        resolve('too late');
      });
    });
  }

  deposedAt(): Revision | null {
    return this.#options.etcd.deposedAt(this.#options.member);
  }

  acceptsWatches(): boolean {
    return this.#options.etcd.isInMajority(this.#options.member);
  }

  addWatch(watch: OpenWatch): () => void {
    const { etcd, member, clock } = this.#options;
    const { run } = member;
    let trouble: { readonly reason: string } | null = null;
    const failIn = (ms: number, reason: string): void => {
      if (trouble?.reason === reason) return;
      const mine = { reason };
      trouble = mine;
      clock.after(ms, () => {
        if (trouble === mine) watch.fail(reason);
      });
    };
    return etcd.onChange(() => {
      const isReached = this.carries() || this.refuses();
      if (!isReached) failIn(silenceMs, 'the connection is silent');
      else if (member.run !== run) watch.fail('the connection was closed');
      else if (!this.acceptsWatches()) failIn(noLeaderMs, 'no leader');
      else {
        trouble = null;
        watch.flush();
      }
    });
  }

  #meets(state: SimMember['state']): boolean {
    const { etcd, machine, member } = this.#options;
    return member.state === state && etcd.connects(machine, member);
  }
}
