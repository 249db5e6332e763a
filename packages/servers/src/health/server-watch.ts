import type { ServerSource } from '@muster/api';
import { withTimeout } from '@muster/core';
import type { Clock } from '@muster/core';
import { isMemberDown } from '@muster/core/recovery';
import type { ServerSurvey } from '@muster/core/recovery';

/** A server looks every 10 s. Other machines look only when they are asked. */
const maxAgeMs = 20_000;
/** Members that are well answer within this time. */
const recheckMs = 200;

/** Keeps the last survey of the servers, so that a silent one delays only those who ask for it. */
export class ServerWatch implements ServerSource {
  readonly isManaged: boolean;
  readonly #survey: () => Promise<ServerSurvey>;
  readonly #clock: Clock;
  #last: { readonly survey: ServerSurvey; readonly at: number } | null = null;
  #looking: Promise<ServerSurvey> | null = null;

  constructor(options: { survey: () => Promise<ServerSurvey>; isManaged: boolean; clock: Clock }) {
    this.isManaged = options.isManaged;
    this.#survey = options.survey;
    this.#clock = options.clock;
  }

  /** null: there is no survey, or it is too old. */
  get last(): ServerSurvey | null {
    const last = this.#last;
    return last !== null && this.#clock.monotonic() - last.at <= maxAgeMs ? last.survey : null;
  }

  look(): Promise<ServerSurvey> {
    this.#looking ??= this.#survey()
      .then((survey) => {
        this.#last = { survey, at: this.#clock.monotonic() };
        return survey;
      })
      .finally(() => {
        this.#looking = null;
      });
    return this.#looking;
  }

  async recent(limitMs: number): Promise<ServerSurvey | null> {
    if (!this.isManaged) return null;
    const { last } = this;
    if (last === null) await this.#lookFor(limitMs);
    // A server that is back must not be called down, for example at the end of its reboot.
    else if (this.#looking === null && hasDownMember(last)) await this.#lookFor(recheckMs);
    return this.last;
  }

  async #lookFor(ms: number): Promise<void> {
    await withTimeout(this.look(), ms, this.#clock).catch(() => null);
  }
}

function hasDownMember({ servers }: ServerSurvey): boolean {
  return servers.some(({ member }) => member !== null && isMemberDown(member, servers));
}
