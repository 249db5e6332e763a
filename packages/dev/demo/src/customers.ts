import { monotonicMs } from '@muster/lab/fixtures/name-clients';
import type { Outside, Program } from '@muster/lab/fixtures/outside';
import { waitFor } from '@muster/lab/lab';
import type { Probed } from '@muster/lab/lab';
import { begunBefore } from './tally.ts';
import type { Request } from './tally.ts';

export const host = 'shop.example.com';

/**
 * The program prints a `Request` for each request to the floating address. It does not wait for
 * answers, because it would then send the fewest requests when most fail. The body of an order takes
 * 1.5 s, so some requests are always open.
 */
const program = `
  const [https, http2] = [require('node:https'), require('node:http2')];
  const { once } = require('node:events');
  const { text } = require('node:stream/consumers');
  const now = () => Number(process.hrtime.bigint()) / 1e6;
  const [, address, ca] = process.argv;
  const tls = { host: address, servername: '${host}', secureContext: require('node:tls').createSecureContext({ ca }) };
  const agents = { new: new https.Agent(tls), kept: new https.Agent({ ...tls, keepAlive: true }) };
  const kinds = {
    page: ['GET', '/', 200, /<h1>(.+)<.h1>[^]*(shop-web@\\d+ on [\\w-]+)/, 15],
    order: ['POST', '/orders?product=Coffee', 201, /^order (\\d+)/, 60],
  };
  function upload(request) {
    request.write('slow');
    setTimeout(() => request.destroyed || request.end('ly'), 1500);
  }
  async function send1({ connection, headers, ...options }) {
    const request = https.request({ ...options, host: address, agent: agents[connection], headers: { host: '${host}', ...headers } });
    if (options.method === 'POST') upload(request);
    else request.end();
    const [response] = await once(request.on('error', () => {}), 'response');
    return [response.statusCode, await text(response)];
  }
  let session;
  async function send2(options) {
    const { method, path, headers, signal } = options;
    if (session === undefined || session.closed || session.destroyed)
      session = http2.connect('https://${host}', { createConnection: () => require('node:tls').connect({ ...tls, port: 443, ALPNProtocols: ['h2'] }) }).on('error', () => {});
    const stream = session.request({ ':method': method, ':path': path, ...headers }, { signal });
    let status = null;
    stream.on('response', (response) => (status = response[':status']));
    if (method === 'POST') upload(stream);
    try {
      const body = await text(stream);
      return [status, body];
    } catch (error) {
      if (stream.rstCode !== http2.constants.NGHTTP2_REFUSED_STREAM || signal.aborted) throw error;
      return send2(options);
    }
  }
  async function ask(number) {
    const kind = number % 5 === 4 ? 'order' : 'page';
    const connection = ['new', 'kept', 'HTTP/2'][number % 3];
    const [method, path, status, pattern, limit] = kinds[kind];
    const key = require('node:crypto').randomUUID();
    const seen = { number, kind, connection, key, from: now(), answer: null, error: null };
    const signal = AbortSignal.timeout(limit * 1000);
    const send = (options) => (connection in agents ? send1 : send2)({ ...options, connection, signal });
    try {
      const [code, body] = await send({ method, path, headers: { 'idempotency-key': key } });
      const match = pattern.exec(body);
      if (code !== status) throw new Error('status ' + code);
      if (match === null) throw new Error('a wrong answer');
      const assets = body.match(/(?<=")assets[^"]+/g) ?? [];
      if (kind === 'page' && assets.length === 0) throw new Error('a page without assets');
      for (const asset of assets) {
        const [found] = await send({ method, path: '/' + asset });
        if (found !== 200) throw new Error('status ' + found + ' for ' + asset);
      }
      seen.answer = match.slice(1).join(': ');
      if (kind === 'order' && connection === 'kept') {
        const [found] = await send({ method: 'GET', path: '/orders' });
        if (found !== 200) throw new Error('status ' + found + ' for the list');
      }
    } catch (error) {
      seen.error = signal.aborted ? 'no answer within ' + limit + ' s' : error.code ?? error.message;
    }
    console.log(JSON.stringify({ ...seen, to: now() }));
  }
  let count = 0;
  setInterval(() => ask(count++), 100);
`;

/** The customers fetch the shop's page with its assets and order from it, until `outside` is closed. */
export class Customers {
  readonly #program: Program;
  readonly #ended: Request[] = [];
  #taken = 0;

  constructor(outside: Outside, address: string, ca: string) {
    this.#program = outside.start([process.execPath, '-e', program, '--', address, ca]);
  }

  /** Returns the requests that have begun since the last call, once all of them have ended. */
  async take(): Promise<Request[]> {
    const now = monotonicMs();
    const probe = async (): Promise<Probed<Request[]>> => {
      const value = begunBefore(this.#read(), now);
      return value === null ? { done: false, saw: 'one is open' } : { done: true, value };
    };
    const requests = (await waitFor('the requests to end', probe, 90_000)).slice(this.#taken);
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

  /** Waits until an order that begins from now on is confirmed. */
  async untilOrdered(): Promise<void> {
    const since = monotonicMs();
    const probe = async (): Promise<Probed<void>> =>
      this.confirmedOrders().some(({ from, connection }) => from > since && connection === 'new')
        ? { done: true, value: undefined }
        : { done: false, saw: 'none' };
    await waitFor('a confirmed order', probe, 180_000);
  }

  confirmedOrders(): Request[] {
    return this.#read().filter(({ kind, answer }) => kind === 'order' && answer !== null);
  }

  #read(): readonly Request[] {
    for (const line of this.#program.lines.slice(this.#ended.length))
      this.#ended.push(JSON.parse(line));
    return this.#ended;
  }
}
