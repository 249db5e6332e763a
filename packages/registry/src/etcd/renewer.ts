import type { Renewal } from '../store/store.ts';

/** Sends one keepalive to one member. */
export type RenewBy = (lease: string, limitMs: number) => Promise<Renewal>;

/**
 * Renews leases through the etcd member that answered last. etcd3 itself picks a random member for
 * each call. If one of three members hung, a third of the renewals would get no answer, and a lease
 * could expire although etcd works.
 */
export class Renewer {
  /** One function for each member. */
  readonly #members: readonly RenewBy[];
  /** The index of the member that answered last, which is tried first. */
  #preferred = 0;
  #calls = 0;
  /**
   * The number of the call that set `#preferred`. An older call that is answered later does not change
   * it, because a slow answer does not show which member is fast.
   */
  #preferredBy = 0;

  /** @param members - not empty */
  constructor(members: readonly RenewBy[]) {
    this.#members = members;
  }

  /** Tries the members in turn: if one fails, the next is tried at once. See `Store.renewLease`. */
  async renew(lease: string, deadlineMs: number, attempt: number): Promise<Renewal> {
    const call = (this.#calls += 1);
    const first = this.#preferred + attempt;
    const deadline = performance.now() + deadlineMs;
    let failure: unknown;
    for (let i = 0; i < this.#members.length; i += 1) {
      const index = (first + i) % this.#members.length;
      const renewBy = this.#members[index];
      const leftMs = Math.ceil(deadline - performance.now());
      if (renewBy === undefined || (i > 0 && leftMs <= 0)) break;
      try {
        const renewal = await renewBy(lease, Math.max(1, leftMs));
        if (call > this.#preferredBy) {
          this.#preferredBy = call;
          this.#preferred = index;
        }
        return renewal;
      } catch (error) {
        failure = error;
      }
    }
    throw failure;
  }
}
