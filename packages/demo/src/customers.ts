import { monotonicMs } from '@muster/lab/fixtures/name-clients';
import type { Outside, Program } from '@muster/lab/fixtures/outside';
import { waitFor } from '@muster/lab/lab';
import type { Probed } from '@muster/lab/lab';
import { begunBefore } from './tally.ts';
import type { Request } from './tally.ts';

export const host = 'shop.example.com';

/**
 * The program prints a `Request` for each request to the balancer. It does not wait for answers,
 * because it would then send the fewest requests when most fail.
 */
const program = `
  const https = require('node:https');
  const { once } = require('node:events');
  const { text } = require('node:stream/consumers');
  const now = () => Number(process.hrtime.bigint()) / 1e6;
  const site = { host: '127.0.0.1', headers: { host: '${host}' }, ca: process.argv[1] };
  const agents = Array.from({ length: 7 }, (_, i) => new https.Agent({ keepAlive: i > 0 }));
  const kinds = {
    page: ['GET', '/', 200, /<h1>(.+)<.h1>[^]*(shop-web@\\d+ on [\\w-]+)/],
    order: ['POST', '/orders?product=Coffee', 201, /^order (\\d+)/],
  };
  async function send(options) {
    const request = https.request({ ...site, ...options });
    const [response] = await once(request.on('error', () => {}).end(), 'response');
    return [response.statusCode, await text(response)];
  }
  async function ask(number) {
    const kind = number % 10 === 9 ? 'order' : 'page';
    const [method, path, status, pattern] = kinds[kind];
    const seen = { number, kind, from: now(), status: null, answer: null, error: null };
    const [agent, signal] = [agents[number % agents.length], AbortSignal.timeout(15000)];
    try {
      const [code, body] = await send({ method, path, agent, signal });
      const match = pattern.exec(body);
      seen.status = code;
      if (seen.status !== status) throw new Error('status ' + seen.status);
      if (match === null) throw new Error('a wrong answer');
      const assets = body.match(/(?<=")assets[^"]+/g) ?? [];
      if (kind === 'page' && assets.length === 0) throw new Error('a page without assets');
      for (const asset of assets) {
        const [found] = await send({ path: '/' + asset, agent, signal });
        if (found !== 200) throw new Error('status ' + found + ' for ' + asset);
      }
      seen.answer = match.slice(1).join(': ');
    } catch (error) {
      seen.error = signal.aborted ? 'no answer within 15 s' : error.message;
    }
    console.log(JSON.stringify({ ...seen, to: now() }));
  }
  let count = 0;
  setInterval(() => ask(count++), 50);
`;

/** The customers fetch the shop's page with its assets and order from it, until `outside` is closed. */
export class Customers {
  readonly #program: Program;
  readonly #ended: Request[] = [];
  #taken = 0;

  constructor(outside: Outside, ca: string) {
    this.#program = outside.start([process.execPath, '-e', program, '--', ca]);
  }

  /** Returns the requests that have begun since the last call, once all of them have ended. */
  async take(): Promise<Request[]> {
    const now = monotonicMs();
    const probe = async (): Promise<Probed<Request[]>> => {
      const value = begunBefore(this.#read(), now);
      return value === null ? { done: false, saw: 'one is open' } : { done: true, value };
    };
    const requests = (await waitFor('the requests to end', probe, 60_000)).slice(this.#taken);
    this.#taken += requests.length;
    return requests;
  }

  /** Waits until the latest pages are all from three copies with this title. @returns the copies */
  untilServed(title: string): Promise<string[]> {
    const since = monotonicMs();
    const enough = 40;
    const probe = async (): Promise<Probed<string[]>> => {
      const pages = this.#read().filter(({ kind, from }) => kind === 'page' && from > since);
      const answers = pages.slice(-enough).map(({ answer, error }) => answer ?? `${error}`);
      const value = [...new Set(answers)].sort();
      const isRight = value.length === 3 && value.every((each) => each.startsWith(`${title}: `));
      return isRight && pages.length >= enough
        ? { done: true, value }
        : { done: false, saw: value.join(', ') };
    };
    return waitFor(`three copies to serve "${title}"`, probe, 120_000);
  }

  /** Returns the ids of all orders that the shop has confirmed. */
  orders(): string[] {
    return this.#read().flatMap(({ kind, answer }) => (kind === 'order' ? (answer ?? []) : []));
  }

  #read(): readonly Request[] {
    for (const line of this.#program.lines.slice(this.#ended.length))
      this.#ended.push(JSON.parse(line));
    return this.#ended;
  }
}
