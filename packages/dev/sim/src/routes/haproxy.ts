import { isDeepStrictEqual } from 'node:util';
import type { Clock } from '@muster/core/runtime/clock';
import type { HaproxyCommand, HaproxyRuntimeState } from '@muster/ingress/haproxy/commands';
import { certificateFileName, renderHaproxyConfig } from '@muster/ingress/haproxy/config-file';
import type { StaticProxyConfig } from '@muster/ingress/haproxy/config-file';
import type { HaproxyDriver, PersistedProxyState } from '@muster/ingress/proxy/haproxy-driver';
import type { Random } from '../random.ts';

/** What a worker has read from the file, and was told since. */
export interface Worker extends HaproxyRuntimeState {
  /** The file without its servers and its hash. */
  readonly frame: string;
  readonly backends: Map<string, Map<string, boolean>>;
  readonly backupAddresses: Map<string, string>;
  isLeaving: boolean;
}

const site = { certificates: '', runtime: '', addresses: [''], httpPort: 80, httpsPort: 443 };
const reloadMs = 300;
const timeoutMs = 2_000;

/** Returns the servers of a backend that get requests, sorted. */
export function serversOf(worker: Worker | null, backend: string): string[] {
  const servers = [...(worker?.backends.get(backend) ?? [])];
  return servers.flatMap(([name, isEnabled]) => (isEnabled && name !== 'hold' ? name : [])).sort();
}

/** The HAProxy of one machine, with its directory. Both outlive musterd. */
export class FakeHaproxy implements HaproxyDriver {
  /** null: HAProxy does not run. */
  worker: Worker | null = null;
  isHung = false;
  isDiskFull = false;
  readonly #clock: Clock;
  readonly #onReload: (old: Worker, next: Worker) => void;
  readonly #keys = new Set<string>();
  /** server → when the last of its open requests ends */
  readonly #openUntil = new Map<string, number>();
  readonly #never = new AbortController().signal;
  #stored: PersistedProxyState | null = null;

  constructor(clock: Clock, onReload: (old: Worker, next: Worker) => void) {
    this.#clock = clock;
    this.#onReload = onReload;
  }

  /** Returns the worker that the file gives now. null: the file or one of its keys is missing. */
  read(): Worker | null {
    if (this.#stored === null) return null;
    const structure = this.#stored.trial ?? this.#stored.structure;
    if (this.#lacksKey(structure)) return null;
    const text = renderHaproxyConfig(structure, this.#stored.tables, site);
    const backends: Worker['backends'] = new Map();
    const backupAddresses = new Map<string, string>();
    for (const [lines, name = ''] of text.matchAll(/^backend ((?:host|path):.*)(?:\n .*)*/gm)) {
      backupAddresses.set(name, /^ +server hold (\S+)/m.exec(lines)?.[1] ?? '');
      const servers = [...lines.matchAll(/^ +server (\S+).*/gm)];
      backends.set(
        name,
        new Map(servers.map(([line, id = '']) => [id, !line.endsWith('disabled')])),
      );
    }
    const hash = /description (\w+)/.exec(text)?.[1] ?? '';
    const frame = text.replace(/^ +(?:server|description) .*\n/gm, '');
    return { hash, frame, backends, backupAddresses, isLeaving: false };
  }

  start(): void {
    this.stop();
    this.worker = this.read();
  }

  stop(): void {
    this.worker = null;
    this.isHung = false;
    this.#openUntil.clear();
  }

  /** Passes on one request for each route. A few are WebSockets. */
  serve(random: Random): void {
    if (this.worker === null || this.isHung) return;
    for (const backend of this.worker.backends.keys()) {
      const servers = serversOf(this.worker, backend);
      if (servers.length === 0) continue;
      const server = random.pick(servers);
      const end =
        this.#clock.monotonic() + (random.chance(0.003) ? 60_000 : random.spread(10, 3_000));
      this.#openUntil.set(server, Math.max(end, this.#openUntil.get(server) ?? 0));
    }
  }

  /** Opens a request that only the end of its program closes. */
  openWebSocket(server: string): void {
    this.#openUntil.set(server, Infinity);
  }

  /** The program at this address has ended, and its requests with it. */
  disconnect(server: string): void {
    this.#openUntil.delete(server);
  }

  /** Whether it sends requests to the server, or has some open there. */
  uses(server: string): boolean {
    const backends = [...(this.worker?.backends.values() ?? [])];
    return this.#isOpen(server) || backends.some((servers) => servers.get(server));
  }

  async load(): Promise<PersistedProxyState | null> {
    return this.#stored;
  }

  async save(stored: PersistedProxyState): Promise<void> {
    if (this.isDiskFull && !isDeepStrictEqual(stored, this.#stored))
      throw new Error('the disk is full');
    this.#stored = stored;
  }

  async certificates(): Promise<ReadonlySet<string>> {
    return new Set(this.#keys);
  }

  async addCertificate(file: string): Promise<void> {
    if (this.isDiskFull) throw new Error('the disk is full');
    this.#keys.add(file);
  }

  async prune(structure: StaticProxyConfig): Promise<void> {
    const used = keysOf(structure);
    for (const file of this.#keys) if (!used.includes(file)) this.#keys.delete(file);
  }

  async removeAll(): Promise<void> {
    this.#stored = null;
    this.#keys.clear();
  }

  async check(structure: StaticProxyConfig): Promise<string | null> {
    await this.#clock.sleep(reloadMs, this.#never);
    return this.#lacksKey(structure) ? 'a key is missing' : null;
  }

  /** The new worker reads the file at once, and misses the commands that are sent while it starts. */
  async reload(): Promise<string | null> {
    const [old, next] = [await this.#reach(), this.read()];
    await this.#clock.sleep(reloadMs, this.#never);
    if (old === null || this.worker !== old) throw new Error('HAProxy has ended');
    if (next === null) return 'a key is missing';
    this.worker = next;
    this.#onReload(old, next);
    return null;
  }

  async inspect(): Promise<HaproxyRuntimeState | null> {
    const worker = await this.#reach();
    if (worker === null) return null;
    const backends = new Map([...worker.backends].map(([name, all]) => [name, new Map(all)]));
    const backupAddresses = new Map(worker.backupAddresses);
    return { hash: worker.hash, isLeaving: worker.isLeaving, backends, backupAddresses };
  }

  async send(commands: readonly HaproxyCommand[]): Promise<void> {
    const worker = await this.#reach();
    if (worker === null) throw new Error('HAProxy does not listen');
    for (const command of commands) {
      if (command.type === 'slot') throw new Error('this HAProxy has reported no slots');
      if (command.type === 'point-backup') {
        if (worker.backends.has(command.backend))
          worker.backupAddresses.set(command.backend, `${command.to.ip}:${command.to.port}`);
      } else if ('backend' in command) {
        const servers = worker.backends.get(command.backend);
        if (servers?.has(command.server) === (command.type !== 'add'))
          servers.set(command.server, command.type === 'enable');
      } else worker.isLeaving = command.type === 'leave';
    }
  }

  async connections(): Promise<ReadonlySet<string>> {
    return new Set([...this.#openUntil.keys()].filter((server) => this.#isOpen(server)));
  }

  #isOpen(server: string): boolean {
    return (this.#openUntil.get(server) ?? 0) > this.#clock.monotonic();
  }

  #lacksKey(structure: StaticProxyConfig): boolean {
    return keysOf(structure).some((file) => !this.#keys.has(file));
  }

  async #reach(): Promise<Worker | null> {
    if (!this.isHung) return this.worker;
    await this.#clock.sleep(timeoutMs, this.#never);
    throw new Error('HAProxy does not answer');
  }
}

function keysOf({ hosts }: StaticProxyConfig): string[] {
  return hosts.flatMap(({ certificate }) =>
    certificate === null ? [] : certificateFileName(certificate),
  );
}
