import type { WatchedRecords, RecordCacheSnapshot } from '@muster/core/interfaces/discovery';
import type { ProxyRegistry } from '@muster/core/interfaces/proxy-registry';
import type { Address } from '@muster/core/model/address';
import type { Credential } from '@muster/core/model/credential';
import type { AcmeAccount, Route, RouteHost } from '@muster/core/model/route';
import { StoreUnavailableError } from '@muster/core/runtime/errors';
import { Listeners } from '@muster/core/runtime/listeners';
import type { ProxyDependencies } from '../proxy/proxy-state.ts';

class Records<T> implements WatchedRecords<T> {
  isRead = true;
  readonly #records = new Map<string, T>();
  readonly #listeners = new Listeners();

  put(key: string, record: T | null): void {
    if (record === null) this.#records.delete(key);
    else this.#records.set(key, record);
    this.#listeners.call();
  }

  snapshot(): RecordCacheSnapshot<T> {
    if (!this.isRead) throw new StoreUnavailableError('etcd is away');
    return { records: new Map(this.#records), unreadable: [] };
  }

  onChange(listener: () => void): () => void {
    return this.#listeners.add(listener);
  }

  async isCompleteTo(): Promise<boolean> {
    return true;
  }
}

/** The records that a proxy reads and writes, as a test sets them. */
export class ProxyRecords {
  readonly addresses = new Records<Address>();
  readonly credentials = new Records<Credential>();
  readonly routes = new Records<RouteHost>();
  readonly acme = new Records<AcmeAccount>();
  readonly #values = new Map<string, { value: Buffer; revision: number }>();
  revision = 0;
  isOnHold = false;
  isUpgraded = true;
  hasEtcd = true;
  /** Writes and fetches wait for it. */
  stall: Promise<unknown> = Promise.resolve();
  report: Parameters<ProxyRegistry['publish']>[0] = null;
  /** The listed ports of the one machine that has copies. */
  ports: readonly number[] = [];

  readonly parts: Pick<ProxyDependencies, 'registry' | 'fetch'> = {
    fetch: (name) => this.stall.then(() => this.#values.get(name) ?? null),
    registry: {
      addresses: this.addresses,
      credentials: this.credentials,
      agent: {
        onChange: () => () => undefined,
        lease: () => (this.hasEtcd ? { sentAt: 0, ttlMs: Infinity } : null),
        snapshot: () => ({
          revision: 1,
          assignments: [],
          settings: null,
          unreadable: [],
          ...(this.isUpgraded ? { isUpgraded: true } : {}),
          ...(this.isOnHold ? { isOnHold: true } : {}),
        }),
      },
      proxy: {
        routes: this.routes,
        acme: this.acme,
        publish: async (report, ports) => {
          await this.stall;
          this.report = report;
          this.ports = ports.get('m') ?? [];
        },
      },
    },
  };

  route(host: string, paths = ['/'], isPlain = true): void {
    const all = paths.map((path) => ({ path, isPlain }));
    this.routes.put(host, { host, project: null, paths: all, modRevision: ++this.revision });
  }

  /** @param keys - each is a `routeKey` */
  copy(unit: string, port: number, keys = ['a.test/'], more: Partial<Address> = {}): void {
    const routes = keys
      .map((key) => new URL(`http://${key}`))
      .map(({ host, pathname }) => ({ host, path: pathname, isPlain: true, port }));
    const place = { unit, machine: 'm', hostname: 'm', ip: '127.0.0.1', ports: [] };
    this.addresses.put(unit, { ...place, isUp: true, routes, modRevision: 1, ...more });
  }

  /** Gives the only path of a host these settings. */
  configure(host: string, settings: Partial<Route>): void {
    const paths = [{ path: '/', isPlain: true, ...settings }];
    this.routes.put(host, { host, project: null, paths, modRevision: ++this.revision });
  }

  /** Like `copy`, for a copy whose file has settings for its route. */
  configuredCopy(unit: string, port: number, settings: Partial<Route>): void {
    const routes = [{ host: 'a.test', path: '/', isPlain: true, port, ...settings }];
    this.copy(unit, port, [], { routes });
  }

  /** @param hosts - those of a certificate */
  set(name: string, text: string, hosts?: readonly string[]): void {
    const revision = ++this.revision;
    this.#values.set(name, { value: Buffer.from(text), revision });
    this.credentials.put(name, {
      name,
      size: text.length,
      origin: { by: 'test', at: 0 },
      restartRevision: 0,
      certificate: hosts && { hosts, notBefore: 0, notAfter: 2 ** 50, source: 'own' },
      modRevision: revision,
    });
  }

  refused(): string[] {
    return (this.report?.refused ?? []).map(({ credential }) => credential).sort();
  }
}
