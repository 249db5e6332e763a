import { once } from 'node:events';
import { createServer, request } from 'node:http';
import type { IncomingMessage, Server, ServerResponse } from 'node:http';
import path from 'node:path';
import type { CliCluster, Ended } from './cli-cluster.ts';

/** Stands between musterctl and the API, so that a test can see requests and act between them. */
export class ApiProxy {
  /** Each is a method and a path, such as `PUT /v1/trees/DIGEST`, with that word for a digest. */
  readonly calls: string[] = [];
  /** Runs before a request is passed on. It may end or destroy the answer instead. */
  before: (call: string, answer: ServerResponse) => Promise<void> | void = () => {};
  /** The connection of an upload is cut after so many bytes. */
  uploadLimit = Infinity;
  readonly #cli: CliCluster;
  readonly #server: Server;
  readonly #socket: string;
  readonly #endpoint: string;

  private constructor(cli: CliCluster, endpoint: string) {
    this.#endpoint = endpoint;
    this.#cli = cli;
    this.#socket = path.join(cli.dir, 'proxy.sock');
    this.#server = createServer((asked, answer) => void this.#pass(asked, answer));
  }

  static async open(cli: CliCluster, endpoint = cli.socket): Promise<ApiProxy> {
    const proxy = new ApiProxy(cli, endpoint);
    await once(proxy.#server.listen(proxy.#socket), 'listening');
    return proxy;
  }

  run(line: string, environment: Record<string, string> = {}): Promise<Ended> {
    this.calls.length = 0;
    const all = { MUSTER_ENDPOINT: `unix:${this.#socket}`, HOME: this.#cli.dir, ...environment };
    return this.#cli.run('musterctl', line.split(' '), all);
  }

  close(): void {
    this.#server.close().closeAllConnections();
  }

  async #pass(asked: IncomingMessage, answer: ServerResponse): Promise<void> {
    const { method, url = '', headers } = asked;
    const call = `${method} ${url.replace(/\?.*/, '').replace(/[0-9a-f]{64}/, 'DIGEST')}`;
    this.calls.push(call);
    await this.before(call, answer);
    if (answer.writableEnded || answer.destroyed) return;
    const socketPath = this.#endpoint.slice('unix:'.length);
    const passed = request({ socketPath, method, path: url, headers, agent: false }, (real) =>
      real.pipe(answer.writeHead(real.statusCode ?? 502, real.headers)),
    );
    passed.on('error', () => answer.destroy());
    answer.on('close', () => passed.destroy());
    let bytes = 0;
    asked.pipe(passed);
    asked.on('data', (piece: Buffer) => {
      bytes += piece.length;
      if (bytes > this.uploadLimit) answer.destroy();
    });
  }
}
