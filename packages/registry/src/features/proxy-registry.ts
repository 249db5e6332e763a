import type { ProxyRegistry } from '@muster/core/interfaces/proxy-registry';
import { Mutex } from '@muster/core/runtime/concurrency';
import { fallbackOnError, StoreUnavailableError } from '@muster/core/runtime/errors';
import type { PresenceHeartbeat } from '../presence/presence.ts';
import { parseProxiedPorts } from '../records/route-codec.ts';
import {
  inChunks,
  LeaseGoneError,
  singleKeyRange,
  put,
  remove,
  unchanged,
} from '../store/store.ts';
import type { Delete, Put, StoredKey } from '../store/store.ts';
import type { StoreContext } from '../view/store-context.ts';
import { readUnlessStoreWiped } from '../view/store-context.ts';

interface ProxyRegistryOptions extends StoreContext {
  readonly machineId: string;
  readonly presence: Pick<PresenceHeartbeat, 'session' | 'onChange'>;
  readonly watched: Pick<ProxyRegistry, 'routes' | 'acme'>;
}

type OwnKeys = Map<string, Pick<StoredKey, 'value' | 'lease' | 'modRevision'>>;

const keysPerTxn = 100;
/** A timed-out write may still arrive, so an ingress machine rereads its keys this often. */
const recheckMs = 60_000;
/**
 * After an outage has ended this machine's lease, ingress machines get this long to register too.
 */
const othersReturnMs = 5000;

/** Publishes the state of this machine's proxy, and reads which local ports the proxies use. */
export class EtcdProxyRegistry implements ProxyRegistry {
  readonly routes: ProxyRegistry['routes'];
  readonly acme: ProxyRegistry['acme'];
  readonly #options: ProxyRegistryOptions;
  /** The keys and values that the last call of `publish` wants to have in etcd. */
  #wanted: ReadonlyMap<string, string> = new Map();
  /** Caches the keys of this ingress machine in etcd. Null if they have to be read again. */
  #known: { stored: OwnKeys; lease: string; until: number } | null = null;
  readonly #writing = new Mutex();
  /** Until this monotonic time in ms, a running proxy may not have restored its records. */
  #doubtsUntil = -Infinity;

  constructor(options: ProxyRegistryOptions) {
    const { watched, presence, clock, log } = options;
    this.#options = options;
    this.routes = watched.routes;
    this.acme = watched.acme;
    presence.onChange(() => {
      if (presence.session() === null) {
        this.#doubtsUntil = Infinity;
        return;
      }
      this.#doubtsUntil = Math.min(this.#doubtsUntil, clock.monotonic() + othersReturnMs);
      if (this.#wanted.size === 0) return;
      this.#writing
        .run(() => this.#write())
        .catch((err: unknown) => {
          log.debug({ err }, 'could not move the records of the proxy to the new lease');
        });
    });
  }

  publish(...[report, ports]: Parameters<ProxyRegistry['publish']>): Promise<void> {
    const { keys, machineId } = this.#options;
    const wanted = new Map<string, string>();
    if (report !== null) {
      for (const [machine, used] of ports) {
        if (used.length === 0) continue;
        const sorted = [...new Set(used)].toSorted((a, b) => a - b);
        wanted.set(keys.proxied(machineId, machine), JSON.stringify({ ports: sorted }));
      }
      // The report is written last, so its presence means that all ports of the proxy are listed.
      wanted.set(keys.proxy(machineId), JSON.stringify(report));
    }
    this.#wanted = wanted;
    return this.#writing.run(() => this.#write());
  }

  async portsInUse(): Promise<ReadonlySet<number>> {
    const { keys, machineId, clock } = this.#options;
    if (clock.monotonic() < this.#doubtsUntil) {
      throw new StoreUnavailableError(
        'the machines with a proxy may not have registered again yet',
      );
    }
    const [reports] = await readUnlessStoreWiped(this.#options, [keys.range('proxy')]);
    const entries = (reports?.keys ?? []).flatMap(({ key }) => {
      const path = keys.path(key);
      return path.type === 'proxy' ? [path.machine] : [];
    });
    const used = new Set<number>();
    for (const part of inChunks(entries, keysPerTxn)) {
      const ranges = part.map((entry) => singleKeyRange(keys.proxied(entry, machineId)));
      const pages = await readUnlessStoreWiped(this.#options, ranges);
      for (const stored of pages.flatMap((page) => page.keys)) {
        const parsed = parseProxiedPorts(stored);
        if (parsed.type === 'malformed') {
          throw new StoreUnavailableError(`etcd: ${stored.key} does not parse: ${parsed.problem}`);
        }
        for (const port of parsed.record) used.add(port);
      }
    }
    return used;
  }

  async #write(): Promise<void> {
    const { presence, clock } = this.#options;
    const lease = presence.session();
    if (lease === null)
      throw new StoreUnavailableError('this machine is not registered in etcd now');
    const [wanted, before] = [this.#wanted, this.#known];
    if (wanted.size === 0 && before?.stored.size === 0) return;
    this.#known = null;
    const isKnown = before?.lease === lease && clock.monotonic() < before.until;
    const known = isKnown
      ? before
      : { stored: await this.#readOwn(), lease, until: clock.monotonic() + recheckMs };
    const { stored } = known;
    const removals = [...stored.keys()].filter((key) => !wanted.has(key)).map(remove);
    const puts = [...wanted]
      .filter(
        ([key, value]) => stored.get(key)?.value !== value || stored.get(key)?.lease !== lease,
      )
      .map(([key, value]) => put(key, value, lease));
    // A full etcd still accepts deletes, so they get transactions of their own.
    for (const part of [...inChunks(removals, keysPerTxn), ...inChunks(puts, keysPerTxn)]) {
      await this.#commit(part, stored, lease);
    }
    this.#known = known;
  }

  async #commit(success: readonly (Put | Delete)[], stored: OwnKeys, lease: string): Promise<void> {
    const { store, identity, keys, machineId } = this.#options;
    // Comparing the revisions keeps a delayed write from overwriting a newer one.
    const compares = success.map(({ key }) => unchanged(key, stored.get(key)?.modRevision));
    const isOwner = { target: 'lease', key: keys.machine(machineId), equals: lease } as const;
    const answer = await store
      .txn({ compare: [identity.fence(), isOwner, ...compares], success })
      .catch(fallbackOnError(LeaseGoneError, null));
    if (answer?.succeeded !== true) {
      throw new StoreUnavailableError('etcd: the records of this machine have changed meanwhile');
    }
    for (const write of success) {
      if (write.type === 'put') stored.set(write.key, { ...write, modRevision: answer.revision });
      else stored.delete(write.key);
    }
  }

  async #readOwn(): Promise<OwnKeys> {
    const { keys, machineId } = this.#options;
    const ranges = [singleKeyRange(keys.proxy(machineId)), keys.range('proxied', machineId)];
    const pages = await readUnlessStoreWiped(this.#options, ranges);
    return new Map(pages.flatMap((page) => page.keys).map((stored) => [stored.key, stored]));
  }
}
