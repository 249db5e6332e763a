import { arrivals } from '../deploy/programs.ts';
import type { Clients } from '../deploy/shop.ts';
import { monotonicMs } from '../discovery/name-clients.ts';
import { waitFor } from '../lab/lab.ts';
import type { Lab, Probed } from '../lab/lab.ts';
import type { Program } from './outside.ts';
import { visitorCount } from './programs.ts';
import type { Visit } from './programs.ts';

/** Reads what the program `visitors` has seen. An answered request has to have arrived exactly once. */
export class Visitors implements Clients {
  /** While a proxy reloads or stops, it may refuse HTTP/2 streams. At other times they count as failed. */
  mayBeRefused = false;
  readonly #lab: Lab;
  readonly #start: () => Promise<Program>;
  #program: Program | null = null;

  /** @param start - is called when the visitors are first needed */
  constructor(lab: Lab, start: () => Promise<Program>) {
    this.#lab = lab;
    this.#start = start;
  }

  /** Ends the requests, which would cost CPU in a test that does not look at them. */
  stop(): void {
    this.#program?.child.kill();
  }

  async untilServed(right: string, copies: number): Promise<void> {
    this.#program ??= await this.#start();
    const since = monotonicMs();
    const probe = async (): Promise<Probed<void>> => {
      const last = this.visits(since).slice(-5 * visitorCount);
      const answers = new Set(last.map(({ answer, error }) => answer ?? `${error}`));
      // Each visitor has to be seen, or a request that hangs would never be counted.
      const done =
        new Set(last.map(({ id }) => id.split('-')[0])).size === visitorCount &&
        answers.size === copies &&
        [...answers].every((answer) => answer.startsWith(right));
      return done ? { done, value: undefined } : { done, saw: [...answers].join(', ') };
    };
    await waitFor(`${copies} copies to answer "${right}…"`, probe, 90_000);
  }

  async count(since: number): ReturnType<Clients['count']> {
    const visits = this.visits(since);
    const arrived = await this.#arrivals();
    const errors = visits.flatMap(({ id, error, isRefused }) => {
      const times = arrived.get(id) ?? 0;
      if (times > 1 || (error === null && times === 0))
        return `${id}: it has arrived ${times} times`;
      return error === null || (isRefused && this.mayBeRefused && times === 0)
        ? []
        : `${id}: ${error}`;
    });
    return { requests: visits.length, errors };
  }

  /** Returns the requests that have ended after this time of the monotonic clock. */
  visits(since: number): Visit[] {
    const lines = this.#program?.lines ?? [];
    const parse = (line: string): Visit => JSON.parse(line);
    return lines.slice(lines.findLastIndex((line) => parse(line).at <= since) + 1).map(parse);
  }

  async #arrivals(): Promise<ReadonlyMap<string, number>> {
    const arrived = new Map<string, number>();
    for (const { machine, state } of (await this.#lab.status()).machines) {
      if (state !== 'running') continue;
      const ids = await this.#lab.sh(machine, `touch ${arrivals}; cat ${arrivals}`);
      for (const id of ids.split('\n')) arrived.set(id, (arrived.get(id) ?? 0) + 1);
    }
    return arrived;
  }
}
