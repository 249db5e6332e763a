import type { Clock, EtcdMember, EtcdMembers, Log } from '@muster/core';

/** How often the members are asked while a reboot depends on them. */
export const probeEveryMs = 1_000;
/** A probe waits two seconds for a member that is silent. */
const maxAgeMs = 5_000;

/** Asks the members of etcd in the background, so that a silent one does not hold up the scheduler. */
export class MemberWatch {
  readonly #options: { readonly members?: EtcdMembers; readonly clock: Clock; readonly log: Log };
  #last: { readonly members: readonly EtcdMember[] | null; readonly askedAt: number } = {
    members: null,
    askedAt: -Infinity,
  };
  #isAsking = false;

  constructor(options: {
    readonly members?: EtcdMembers;
    readonly clock: Clock;
    readonly log: Log;
  }) {
    this.#options = options;
  }

  /** Returns the latest answers, and asks again. null: there are no recent ones. */
  latest(): readonly EtcdMember[] | null {
    const now = this.#options.clock.monotonic();
    const { members, askedAt } = this.#last;
    if (!this.#isAsking && now - askedAt >= probeEveryMs) void this.#ask(now);
    return now - askedAt <= maxAgeMs ? members : null;
  }

  async #ask(askedAt: number): Promise<void> {
    this.#isAsking = true;
    const members = await this.#options.members?.probe().catch((err: unknown) => {
      this.#options.log.debug({ err }, 'cannot list the members of etcd');
      return null;
    });
    this.#last = { members: members ?? null, askedAt };
    this.#isAsking = false;
  }
}
