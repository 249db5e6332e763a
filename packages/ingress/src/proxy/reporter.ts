import { Mutex } from '@muster/core/runtime/concurrency';
import { withTimeout } from '@muster/core/runtime/timeout';
import { isPostReuseTested } from '../haproxy/post-reuse.ts';
import type { BackendServer } from '../haproxy/tables.ts';
import type { ProxyDependencies, SharedProxyState } from './proxy-state.ts';

/** How long a new backend server is delayed at most while its port is recorded in etcd. */
const flushTimeoutMs = 1_000;
/** The leader takes an unlisted copy as reached, so this exceeds the number that move at once. */
const maxUnreachable = 1000;
const maxFailingRoutes = 1000;

/**
 * Writes the proxy's status (`proxy/`) and the ports that it uses (`proxied/`) to etcd, one write
 * at a time. The table controller's next pass retries a failed write.
 */
export class ProxyReporter {
  readonly #parts: ProxyDependencies;
  readonly #state: SharedProxyState;
  readonly #writes = new Mutex();
  /** The servers that the next write has to list. Null if no write is pending. */
  #due: readonly BackendServer[] | null = null;
  /** Whether the last write has failed or timed out. */
  isBehind = false;

  constructor(parts: ProxyDependencies, state: SharedProxyState) {
    this.#parts = parts;
    this.#state = state;
  }

  publish(servers: readonly BackendServer[]): void {
    if (this.#due === null) void this.#writes.run(() => this.#write());
    this.#due = servers;
  }

  /** Waits briefly for pending writes, unless etcd is down: serving requests matters more. */
  async flush(signal: AbortSignal): Promise<void> {
    if (this.isBehind) return;
    const written = this.#writes.idle().then(() => true);
    if (!(await withTimeout(written, flushTimeoutMs, this.#parts.clock, signal)))
      this.isBehind = true;
  }

  /** Drops the pending write, and resolves when the running one has finished. */
  close(): Promise<void> {
    this.#due = null;
    return this.#writes.idle();
  }

  async #write(): Promise<void> {
    const { registry, log, mtuOf } = this.#parts;
    const { unit, running, stored, problem, unreachable, probedRevision } = this.#state;
    const servers = this.#due;
    this.#due = null;
    if (servers === null) return;
    const failingRoutes = this.#state.failingRoutes.slice(0, maxFailingRoutes);
    const report = {
      hash: running?.hash ?? null,
      revision: stored.revision,
      thumbprint: stored.structure.thumbprint ?? undefined,
      refused: stored.refused.map(({ credential, message }) => ({ credential, message })),
      problem,
      probedRevision,
      untestedVersion: isPostReuseTested(running?.version) ? undefined : running?.version,
      ...(failingRoutes.length > 0 && { failingRoutes }),
      ...(unreachable.length > 0 && {
        unreachable: unreachable.slice(0, maxUnreachable).map(({ unit: name, machine, port }) => ({
          unit: name,
          machine,
          port,
          mtu: mtuOf?.(machine),
        })),
      }),
    };
    const isStopped = running === null && unit?.isLaunched === false && !unit.hasProcesses;
    try {
      await registry.proxy.publish(isStopped ? null : report, portsOf(isStopped ? [] : servers));
      this.isBehind = false;
    } catch (err) {
      if (!this.isBehind) log.debug({ err }, 'cannot report the state of the proxy');
      this.isBehind = true;
    }
  }
}

function portsOf(servers: readonly BackendServer[]): Map<string, number[]> {
  const ports = new Map<string, Set<number>>();
  for (const { machine, port } of servers)
    ports.set(machine, (ports.get(machine) ?? new Set<number>()).add(port));
  return new Map([...ports].map(([machine, own]) => [machine, [...own].sort((a, b) => a - b)]));
}
