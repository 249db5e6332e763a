import { execFileSync, spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import * as http from 'node:http';
import * as https from 'node:https';
import type { AddressInfo } from 'node:net';
import { machine } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import type { TrustedProxies } from '@muster/core/model/route';
import type { Clock } from '@muster/core/runtime/clock';
import { findProxyUser } from '../proxy/haproxy-check.ts';
import { LocalHaproxy } from '../proxy/local-haproxy.ts';
import { ProxyController } from '../proxy/proxy-controller.ts';
import { createClock } from '../../../host/src/runtime/clock.ts';
import { ProxyRecords } from './proxy-records.ts';

const realClock = createClock();

/** Returns a shell command for each HAProxy here: the system's, and that in the lab's root of Debian 13. */
export function haproxies(): { system: string; command: string }[] {
  const script = join(import.meta.dirname, '../../../../scripts/lab.d/system.sh');
  const root = execFileSync('bash', ['-c', '. "$0"; system_root trixie', script], {
    encoding: 'utf8',
  });
  const own = { system: 'this system', command: 'haproxy' };
  if (!fs.existsSync(root)) return [own];
  const libraries = `${root}/usr/lib/${machine()}-linux-gnu`;
  // For a reload, the master executes its argv[0].
  const loader = `${libraries}/ld-linux-*.so.? --argv0 "$0" --library-path ${libraries}`;
  return [own, { system: 'Debian 13 [nightly]', command: `${loader} ${root}/usr/sbin/haproxy` }];
}

class CountingHaproxy extends LocalHaproxy {
  reloads = 0;
  looks = 0;
  /** Each check of a file waits for it, and so does the reload that follows. */
  stall: Promise<unknown> = Promise.resolve();

  /** Replaces the version that HAProxy reports. */
  pretendedVersion: string | undefined;

  override async inspect(): ReturnType<LocalHaproxy['inspect']> {
    const state = await super.inspect();
    return state && { ...state, version: this.pretendedVersion ?? state.version };
  }

  override async check(...args: Parameters<LocalHaproxy['check']>): Promise<string | null> {
    await this.stall;
    return super.check(...args);
  }

  override reload(signal: AbortSignal): Promise<string | null> {
    this.reloads += 1;
    return super.reload(signal);
  }

  override connections(): Promise<ReadonlySet<string>> {
    this.looks += 1;
    return super.connections();
  }
}

interface Copy {
  readonly port: number;
  readonly server: http.Server;
  readonly requests: http.IncomingMessage[];
}

/** The real keeper with a real HAProxy and copies on loopback. */
export class IngressMachine {
  /** The user haproxy has to reach it, which TMPDIR does not promise. */
  readonly directory = fs.mkdtempSync('/tmp/muster-proxy-');
  readonly files = join(this.directory, 'state-proxy');
  /** On an address of its own, no other test takes a port while HAProxy is down. */
  readonly address = `127.${128 + (process.pid >> 16)}.${(process.pid >> 8) & 255}.${process.pid & 255}`;
  readonly httpPort = 18_480;
  readonly httpsPort = 18_443;
  readonly records = new ProxyRecords();
  readonly host: CountingHaproxy;
  keeper: ProxyController;
  /** The logs of the keeper and of HAProxy. */
  log = '';
  requestLog = '';
  trustedProxies: TrustedProxies | undefined;
  /** The keeper's probes of these ports get no answer. */
  readonly silentPorts = new Set<number>();
  probes = 0;
  /** The keeper's clock is ahead by this time. */
  skippedMs = 0;
  readonly #clock: Clock = {
    now: () => Date.now(),
    monotonic: () => realClock.monotonic() + this.skippedMs,
    sleep: (ms, signal) => realClock.sleep(ms <= 5000 ? Math.min(ms, 100) : ms, signal),
  };
  readonly #program = join(this.directory, 'haproxy');
  readonly #servers: http.Server[] = [];
  #end = new AbortController();
  #running: Promise<void> = Promise.resolve();
  #haproxy?: ChildProcess;

  constructor(command: string) {
    const { directory, address, httpPort, httpsPort } = this;
    fs.writeFileSync(this.#program, `#!/bin/sh\nexec ${command} "$@"\n`);
    for (const path of [directory, this.#program]) fs.chmodSync(path, 0o755);
    this.host = new CountingHaproxy({
      config: { state: join(directory, 'state'), runtime: join(directory, 'run') },
      clock: realClock,
      program: this.#program,
      listen: { addresses: [address], httpPort, httpsPort },
    });
    this.keeper = this.#startKeeper();
  }

  /** Starts HAProxy as the agent does. */
  async start(isOffline = false): Promise<void> {
    await this.keeper.provide({ isOffline, trustedProxies: this.trustedProxies }, this.#end.signal);
    await this.restartHaproxy();
    this.setLeaving(false);
  }

  setLeaving(isLeaving: boolean): void {
    const { trustedProxies } = this;
    this.keeper.setUnit({ isLaunched: true, hasProcesses: true, isLeaving, trustedProxies });
  }

  async restartHaproxy(): Promise<void> {
    await this.stopHaproxy();
    const user = await findProxyUser();
    const runtime = join(this.directory, 'run-proxy');
    fs.mkdirSync(runtime, { recursive: true });
    fs.chownSync(runtime, user.uid, user.gid);
    const args = [
      '-W',
      '-db',
      '-n',
      '200',
      '-f',
      `${this.files}/haproxy.cfg`,
      '-S',
      `${runtime}/master.sock`,
    ];
    this.#haproxy = spawn(this.#program, args, {
      ...user,
      cwd: '/',
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    this.#haproxy.stdout?.on('data', (chunk: Buffer) => (this.requestLog += chunk.toString()));
    this.#haproxy.stderr?.on('data', (chunk: Buffer) => (this.log += chunk.toString()));
    await this.until(async () => (await this.host.inspect()) !== null);
  }

  async stopHaproxy(): Promise<void> {
    const child = this.#haproxy;
    // The master ignores signals while it executes itself again.
    await this.until(() => child?.kill() !== true);
  }

  /**
   * Does what the unit's `ExecStop=` lines do, without the last wait.
   * @param looks - replaces the number of looks for which old workers may stay
   */
  async beginStop(looks = 1000): Promise<void> {
    const unit = fs.readFileSync(
      join(import.meta.dirname, '../../../../units/proxy/proxy.service'),
      'utf8',
    );
    for (const [line] of unit.replaceAll('\\\n', ' ').matchAll(/(?<=^ExecStop=-).*\.sock.*/gm)) {
      const command = line
        .replaceAll('$$', '$')
        .replace('/run/muster', `${this.directory}/run`)
        .replace('alarm 2', 'alarm 40')
        .replace('1..100', `1..${looks}`);
      await once(spawn('sh', ['-c', command], { stdio: 'ignore' }), 'exit');
    }
    const before = this.log.length;
    await this.until(() => {
      this.#haproxy?.kill('SIGUSR1');
      return this.log.includes('Proxy entry stopped', before) || this.#haproxy?.exitCode !== null;
    });
  }

  async restartKeeper(meanwhile?: () => unknown): Promise<void> {
    this.#end.abort();
    await this.#running;
    this.records.report = null;
    this.records.ports = [];
    await meanwhile?.();
    this.keeper = this.#startKeeper();
  }

  /** Waits until the report covers all records, and skips the time in which changes are collected. */
  async loaded(): Promise<void> {
    await this.until(() => {
      this.skippedMs += 2000;
      const { report, revision } = this.records;
      return report?.revision === revision && report.hash !== null;
    });
  }

  async until(isDone: () => boolean | Promise<boolean>): Promise<void> {
    for (const end = Date.now() + 40_000; !(await isDone()); await sleep(20)) {
      if (Date.now() > end)
        throw new Error(
          `in vain: ${String(isDone)}\n${JSON.stringify(this.records.report)}\n${this.log}`,
        );
    }
  }

  /** Waits until HAProxy reuses connections to exactly these copies, for GETs or with `once` for POSTs. */
  untilReused(copies: readonly Copy[], kind: 'reuse' | 'once' = 'reuse'): Promise<void> {
    const wanted = copies.map(({ port }) => `127.0.0.1:${port}`).sort();
    return this.until(async () => {
      const backends = [...((await this.host.inspect())?.slots ?? [])];
      const slots = backends.flatMap(([name, own]) => (name.startsWith(kind) ? own : []));
      const enabled = slots.flatMap(({ address, isEnabled }) => (isEnabled ? address : []));
      return enabled.sort().join() === wanted.join();
    });
  }

  /** Waits until `ask` returns this. */
  answers(url: string, expected: string | number): Promise<void> {
    return this.until(async () => (await this.ask(url)) === expected);
  }

  request(url: string, options: https.RequestOptions = {}): http.ClientRequest {
    const { protocol, host, pathname } = new URL(url);
    const [client, port] = protocol === 'https:' ? [https, this.httpsPort] : [http, this.httpPort];
    const headers = Object.assign({ host }, options.headers);
    return client.request({
      host: this.address,
      port,
      path: pathname,
      agent: false,
      ...options,
      headers,
    });
  }

  /** Returns the body of an answer with 200, or else the status. */
  async ask(url: string, options?: https.RequestOptions): Promise<string | number> {
    const request = this.request(url, options).end(
      options?.method === 'POST' ? 'x'.repeat(50_000) : undefined,
    );
    const response = await new Promise<http.IncomingMessage>((resolve, reject) => {
      request.on('response', resolve).on('error', reject);
    });
    const body = await text(response);
    return response.statusCode === 200 ? body : (response.statusCode ?? 0);
  }

  /** Starts a program that answers with its name, echoes on a WebSocket, reads and drops `/crash`, and ignores `/hang`. */
  async program(name: string, ip = '127.0.0.1'): Promise<Copy> {
    const requests: http.IncomingMessage[] = [];
    const server = http.createServer((request, response) => {
      requests.push(request);
      if (request.url === '/crash') request.resume().on('end', () => request.socket.destroy());
      else if (request.url !== '/hang') request.resume().on('end', () => response.end(name));
    });
    server.on('upgrade', (_, socket) => {
      socket.write(
        'HTTP/1.1 101 Switching Protocols\r\nConnection: upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Accept: s3pPLMBiTxaQ9kYGzzhZRbK+xOo=\r\n\r\n',
      );
      socket.on('error', () => socket.destroy()).pipe(socket);
    });
    this.#servers.push(server);
    await once(server.listen(0, ip), 'listening');
    return { server, requests, port: (server.address() as AddressInfo).port };
  }

  async close(): Promise<void> {
    this.#end.abort();
    await this.#running;
    await this.stopHaproxy();
    for (const server of this.#servers) server.close();
    fs.rmSync(this.directory, { recursive: true });
  }

  #startKeeper(): ProxyController {
    const note = (...parts: unknown[]): void => void (this.log += `${JSON.stringify(parts)}\n`);
    const log = { debug: note, info: note, warn: note, error: note };
    const probe = async ({ port }: { port: number }): Promise<boolean> => {
      this.probes += 1;
      return !this.silentPorts.has(port);
    };
    const keeper = new ProxyController({
      ...this.records.parts,
      host: this.host,
      connect: probe,
      answers: probe,
      clock: this.#clock,
      log,
    });
    this.#end = new AbortController();
    this.#running = keeper.run(this.#end.signal);
    return keeper;
  }
}
