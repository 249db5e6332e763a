import { isDeepStrictEqual } from 'node:util';
import type { FetchCredentialValue } from '@muster/agent/credentials/local-credentials';
import type { LocalProxyUnitState } from '@muster/agent/prepare/proxy';
import type { AgentRegistry } from '@muster/core/interfaces/agent-registry';
import type { WatchedRecords, RecordCacheSnapshot } from '@muster/core/interfaces/discovery';
import type { ProxyRegistry } from '@muster/core/interfaces/proxy-registry';
import type { Address } from '@muster/core/model/address';
import type { Credential } from '@muster/core/model/credential';
import type { TrustedProxies } from '@muster/core/model/route';
import type { Revision } from '@muster/core/model/unit';
import { Mutex } from '@muster/core/runtime/concurrency';
import { MusterError } from '@muster/core/runtime/errors';
import type { ClockAndLog } from '@muster/core/runtime/log';
import type { BackendServer } from '../haproxy/tables.ts';
import type { HaproxyRuntimeState } from '../haproxy/commands.ts';
import type { ProxyConfigInputs } from '../haproxy/structure.ts';
import type { HaproxyDriver, PersistedProxyState } from './haproxy-driver.ts';
import type { ConnectionProbe } from './reachability.ts';

export interface ProxyDependencies extends ClockAndLog {
  readonly host: HaproxyDriver;
  readonly registry: {
    readonly agent: Pick<AgentRegistry, 'snapshot' | 'onChange' | 'lease'>;
    readonly addresses: WatchedRecords<Address>;
    readonly credentials: WatchedRecords<Credential>;
    readonly proxy: Pick<ProxyRegistry, 'routes' | 'acme' | 'publish'>;
  };
  readonly fetch: FetchCredentialValue;
  /** Tests the connection to a server. If absent, all servers count as reachable. */
  readonly connect?: ConnectionProbe;
  /** Returns the MTU that works, if `connect` fails for a machine because of the packet size. */
  readonly mtuOf?: (machine: string) => number | undefined;
  /** Tests whether a server's machine answers at all. If absent, all machines count as answering. */
  readonly answers?: ConnectionProbe;
}

const nothing: PersistedProxyState = {
  structure: { hosts: [], directives: [], thumbprint: null, isPartial: true },
  trial: null,
  tables: {},
  draining: [],
  revision: 0,
  refused: [],
};

/** The state that the table and structure controllers share. Each changes its own fields. */
export class SharedProxyState {
  /** The state of the proxy's unit. Null until the agent has reported it. */
  unit: LocalProxyUnitState | null = null;
  /** HAProxy's state at the last poll. Null if HAProxy did not respond. */
  running: HaproxyRuntimeState | null = null;
  /** The setting in the proxy's unit. That of the stored file counts until the agent reports it. */
  trustedProxies: TrustedProxies | undefined;
  unreachable: readonly BackendServer[] = [];
  /** As in `ProxyReport`. */
  probedRevision: Revision | undefined;
  /** As in `ProxyReport`. */
  failingRoutes: readonly string[] = [];
  readonly #parts: ProxyDependencies;
  readonly #problems = new Map<string, string>();
  #stored: PersistedProxyState;
  readonly #writes = new Mutex();

  constructor(parts: ProxyDependencies, stored: PersistedProxyState | null) {
    this.#parts = parts;
    this.#stored = stored ?? nothing;
    this.trustedProxies = stored?.structure.trustedProxies;
  }

  setUnit(unit: LocalProxyUnitState | null): void {
    this.unit = unit;
    if (unit !== null) this.trustedProxies = unit.trustedProxies;
  }

  /** The state in HAProxy's configuration file. It changes only after a write has succeeded. */
  get stored(): PersistedProxyState {
    return this.#stored;
  }

  /** Whether HAProxy's file has been generated from the cluster's routes at least once. */
  get hasStructure(): boolean {
    return !isDeepStrictEqual(this.#stored.structure, nothing.structure);
  }

  get problem(): string | undefined {
    return this.#problems.get('tables') ?? this.#problems.get('structure');
  }

  setProblem(part: 'tables' | 'structure', problem: string | null): void {
    if (problem === null) return void this.#problems.delete(part);
    if (problem !== this.#problems.get(part))
      this.#parts.log.warn({ problem }, 'cannot keep the proxy current, will try again');
    this.#problems.set(part, problem);
  }

  /** Writes the file if `changes` alter it. Without an argument, it writes unconditionally. */
  save(changes?: Partial<PersistedProxyState>): Promise<void> {
    return this.#writes.run(async () => {
      const next = { ...this.#stored, ...changes };
      if (changes === undefined || !isDeepStrictEqual(next, this.#stored))
        await this.#parts.host.save(next);
      this.#stored = next;
    });
  }

  /**
   * Returns the watched records, `unknown` if they were never read, or `held` during the hold after
   * a restore, when they come from a backup and HAProxy's file is newer.
   */
  records():
    (ProxyConfigInputs & { addresses: RecordCacheSnapshot<Address> }) | 'unknown' | 'held' {
    const { agent, addresses, credentials, proxy } = this.#parts.registry;
    try {
      const { isOnHold, isUpgraded = false } = agent.snapshot();
      if (isOnHold === true && !this.#stored.structure.isPartial) return 'held';
      return {
        addresses: addresses.snapshot(),
        credentials: credentials.snapshot(),
        routes: proxy.routes.snapshot(),
        acme: proxy.acme.snapshot(),
        isUpgraded,
      };
    } catch (error) {
      if (error instanceof MusterError) return 'unknown';
      throw error;
    }
  }
}
