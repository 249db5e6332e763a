import type { Clock, EtcdMember, EtcdMembers, Log } from '@muster/core';

/** How often the members of etcd are probed while a reboot depends on them. */
export const probeEveryMs = 1_000;
/** How long a probe's result is valid. It exceeds the probe's own timeout of two seconds. */
const maxAgeMs = 5_000;

/** Probes the members of etcd in the background, so that a dead one does not block a pass. */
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

  /** Returns the latest result, or null if it is stale, and starts a new probe if one is due. */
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
