import type { ServerHealthSource } from '@muster/control/common/context';
import { isMemberDownOrCutOff } from '@muster/core/recovery/servers';
import type { ServerSurvey } from '@muster/core/recovery/servers';
import type { Clock } from '@muster/core/runtime/clock';
import { withTimeout } from '@muster/core/runtime/timeout';

/** How long a survey is cached. Servers refresh it every 10 s, and other machines on demand. */
const maxAgeMs = 20_000;
/** How long to wait for a new survey if a member was down. Healthy members respond sooner. */
const recheckMs = 200;

/** Caches the status of all servers, so that an unresponsive one delays only explicit surveys. */
export class ServerStatusCache implements ServerHealthSource {
  readonly isManaged: boolean;
  readonly #survey: () => Promise<ServerSurvey>;
  readonly #clock: Clock;
  #last: { readonly survey: ServerSurvey; readonly at: number } | null = null;
  #pending: Promise<ServerSurvey> | null = null;

  constructor(options: { survey: () => Promise<ServerSurvey>; isManaged: boolean; clock: Clock }) {
    this.isManaged = options.isManaged;
    this.#survey = options.survey;
    this.#clock = options.clock;
  }

  /** The cached survey, or null if there is none or it has expired. */
  get last(): ServerSurvey | null {
    const last = this.#last;
    return last !== null && this.#clock.monotonic() - last.at <= maxAgeMs ? last.survey : null;
  }

  look(): Promise<ServerSurvey> {
    this.#pending ??= this.#survey()
      .then((survey) => {
        this.#last = { survey, at: this.#clock.monotonic() };
        return survey;
      })
      .finally(() => {
        this.#pending = null;
      });
    return this.#pending;
  }

  async recent(limitMs: number): Promise<ServerSurvey | null> {
    if (!this.isManaged) return null;
    const { last } = this;
    if (last === null) await this.#refresh(limitMs);
    // Check again, so that a server that has just returned from a reboot is not reported as down.
    else if (this.#pending === null && hasDownMember(last)) await this.#refresh(recheckMs);
    return this.last;
  }

  async #refresh(ms: number): Promise<void> {
    await withTimeout(this.look(), ms, this.#clock).catch(() => null);
  }
}

function hasDownMember({ servers }: ServerSurvey): boolean {
  return servers.some(({ member }) => member !== null && isMemberDownOrCutOff(member, servers));
}
