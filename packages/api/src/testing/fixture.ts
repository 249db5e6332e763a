import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { request } from 'node:http';
import type { IncomingHttpHeaders } from 'node:http';
import { tmpdir } from 'node:os';
import path from 'node:path';
import type { UnitInspector } from '@muster/core/interfaces/inspector';
import type { Log } from '@muster/core/runtime/log';
import { realClock } from '../../../registry/src/store/real-clock.ts';
import { PlacedCluster } from '../../../registry/src/testing/placed-cluster.ts';
import { createExplainer } from '../../../scheduler/src/explain/explainer.ts';
import { splitPathAndQuery } from '../http/request-target.ts';
import { createApiServer } from '../server.ts';
import type { ApiServer, ApiServerOptions } from '../server.ts';
import { answerFault } from './answer-schemas.ts';
import { TestBundleReplicas } from './bundle-replicas.ts';

export const here = 'a'.repeat(32);

export interface Answer {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly text: string;
}

export interface Sent {
  /** An object is sent as JSON, with its content type. */
  readonly body?: unknown;
  /** A list sends the header several times. */
  readonly headers?: Readonly<Record<string, string | readonly string[]>>;
  /** Resolves when a stream begins, instead of waiting for its end. */
  readonly cutStreams?: boolean;
}

/** An API server on a unix socket, for tests. Its cluster is in memory and has one machine. */
export class ApiFixture {
  readonly cluster = new PlacedCluster();
  /** After `bundleReplicas.pick(here)`, the server takes uploads. */
  readonly bundleReplicas = new TestBundleReplicas(this.cluster);
  readonly socketPath: string;
  /** The warnings and errors that the server has logged. */
  readonly warnings: { readonly fields: object; readonly message: string }[] = [];
  readonly #dir = mkdtempSync(path.join(tmpdir(), 'muster-api-'));
  readonly #servers: ApiServer[] = [];

  private constructor() {
    this.socketPath = path.join(this.#dir, 'muster.sock');
    this.cluster.addMachine(here, '10.0.0.1', { metadata: { region: 'eu' } });
  }

  static async open(options: Partial<ApiServerOptions> = {}): Promise<ApiFixture> {
    const fixture = new ApiFixture();
    try {
      await fixture.serve(fixture.socketPath, options);
    } catch (error) {
      await fixture.close();
      throw error;
    }
    return fixture;
  }

  /** Starts another API server on the same cluster. */
  async serve(socketPath: string, options: Partial<ApiServerOptions> = {}): Promise<void> {
    await this.#server(options).listen([`unix:${socketPath}`]);
  }

  /** Starts another API server, whose clients are readers. @returns its endpoint */
  async serveReaders(): Promise<string> {
    const group = execFileSync('id', ['-gn'], { encoding: 'utf8' }).trim();
    const readSocket = { path: path.join(this.#dir, 'read.sock'), group };
    await this.#server({}).listen([`unix:${readSocket.path}.admin`], { readSocket });
    return `unix:${readSocket.path}`;
  }

  /** Starts another API server on TCP. @returns its URL, as `apiUrl` of a machine */
  async serveTcp(options: Partial<ApiServerOptions>): Promise<string> {
    const [bound = ''] = await this.#server(options).listen(['tcp:127.0.0.1:0'], {
      insecure: true,
    });
    return bound.replace('tcp:', 'http://');
  }

  #server(options: Partial<ApiServerOptions>): ApiServer {
    const server = createApiServer({
      units: this.cluster.units,
      explainer: createExplainer(this.cluster.trackChanges()),
      inspector: silentInspector,
      self: { machineId: here, hostname: 'box', version: '0.8.0' },
      clock: realClock(),
      log: this.#log(),
      bundles: this.bundleReplicas.storeOf(options.self?.machineId ?? here),
      ...options,
    });
    this.#servers.push(server);
    return server;
  }

  async close(): Promise<void> {
    await Promise.all(this.#servers.map((server) => server.close()));
    await this.bundleReplicas.close();
    await this.cluster.close();
    rmSync(this.#dir, { recursive: true });
  }

  /**
   * Sends one request on its own connection. Rejects when the connection is cut before a response.
   */
  request(method: string, url: string, sent: Sent = {}): Promise<Answer> {
    return requestAt(this.socketPath, method, url, sent);
  }

  #log(): Log {
    const record = (fields: object, message: string): void => {
      this.warnings.push({ fields, message });
    };
    const pass = (): void => undefined;
    return { debug: pass, info: pass, warn: record, error: record };
  }
}

/** Rejects also if the answer contradicts the OpenAPI document. */
export function requestAt(
  socketPath: string,
  method: string,
  url: string,
  { body, headers = {}, cutStreams = false }: Sent = {},
): Promise<Answer> {
  return new Promise((resolve, reject) => {
    const isJson = typeof body === 'object' && body !== null && !Buffer.isBuffer(body);
    const bytes = bytesOf(body, isJson);
    const type = isJson ? { 'content-type': 'application/json' } : {};
    // Node sets this header only for some methods.
    const isSized = bytes !== undefined && headers['transfer-encoding'] === undefined;
    const length = isSized ? { 'content-length': String(Buffer.byteLength(bytes)) } : {};
    const all = Object.entries({ ...length, ...type, ...headers }).map(([name, value]) => {
      return [name, typeof value === 'string' ? value : [...value]] as const;
    });
    const options = { socketPath, method, path: url, agent: false };
    const req = request({ ...options, headers: Object.fromEntries(all) }, (res) => {
      const isCut =
        cutStreams && res.headers['content-length'] === undefined && res.statusCode === 200;
      const pieces: Buffer[] = [];
      const done = (): void => {
        const text = Buffer.concat(pieces).toString().trim();
        const { statusCode: status = 0, headers: received } = res;
        const contentType = received['content-type'] ?? '';
        const { path: pathname } = splitPathAndQuery(url);
        const fault = isCut
          ? null
          : answerFault({ method, path: pathname, status, contentType, text });
        if (fault === null) resolve({ status, headers: received, text });
        else reject(new Error(fault));
      };
      if (isCut) {
        done();
        req.destroy();
        return;
      }
      res.on('data', (piece: Buffer) => pieces.push(piece));
      res.on('error', reject);
      res.on('end', done);
    });
    req.on('error', reject);
    req.end(bytes);
  });
}

function bytesOf(body: unknown, isJson: boolean): Buffer | string | undefined {
  if (isJson) return JSON.stringify(body);
  return typeof body === 'string' || Buffer.isBuffer(body) ? body : undefined;
}

const silentInspector: UnitInspector = {
  status: async (unit) => `● ${unit}\n`,
  use: async () => [],
  journal: async function* (unit) {
    yield Buffer.from(`${unit}\n`);
  },
};
