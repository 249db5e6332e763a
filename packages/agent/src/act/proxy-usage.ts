import type { ProxyRegistry } from '@muster/core/interfaces/proxy-registry';
import type { Route } from '@muster/core/model/route';
import type { ClockAndLog } from '@muster/core/runtime/log';
import type { ProxyUsage } from '../decide/drain.ts';
import type { AddressRecordWatcher } from './own-addresses.ts';

export interface ProxyUsagePollerOptions extends ClockAndLog {
  /** Without the addresses, no stop waits for clients. */
  readonly addresses?: AddressRecordWatcher;
  /** Without this registry, no proxy is assumed to use any port. */
  readonly proxies?: Pick<ProxyRegistry, 'portsInUse'>;
}

/** The known use of one draining unit by the proxies. Times are ms on the boot clock. */
interface Wait {
  routes: readonly Route[];
  /** When etcd last said that no proxy uses the copy. */
  unusedAt: number;
  heldSince: number | null;
}

const pollMs = 200;
const answerLastsMs = 1000;

/** Polls etcd for whether proxies still use the draining units. It is idle while there are none. */
export class ProxyUsagePoller {
  readonly #options: ProxyUsagePollerOptions;
  readonly #onChange: () => void;
  readonly #waits = new Map<string, Wait>();
  #polling: AbortController | null = null;

  constructor(options: ProxyUsagePollerOptions, onChange: () => void) {
    this.#options = options;
    this.#onChange = onChange;
  }

  /** Sets the units to poll for, with their routes, and forgets all others. */
  follow(leaving: ReadonlyMap<string, readonly Route[]>): void {
    for (const unit of this.#waits.keys()) if (!leaving.has(unit)) this.#waits.delete(unit);
    for (const [unit, routes] of leaving) {
      const wait = this.#waits.get(unit) ?? { routes, unusedAt: -Infinity, heldSince: null };
      wait.routes = routes;
      this.#waits.set(unit, wait);
    }
    if (leaving.size === 0) {
      this.#polling?.abort('no copy waits');
      this.#polling = null;
    } else if (this.#polling === null) {
      this.#polling = new AbortController();
      void this.#poll(this.#polling.signal);
    }
  }

  usage(unit: string): ProxyUsage {
    const wait = this.#waits.get(unit);
    if (wait === undefined || !this.#isOut(unit)) return { isUsed: true, heldSince: null };
    const isUsed = this.#options.clock.monotonic() > wait.unusedAt + answerLastsMs;
    return { isUsed, heldSince: wait.heldSince };
  }

  async #poll(signal: AbortSignal): Promise<void> {
    for (;;) {
      // The pause lets an address that the leader is just writing reach the proxies first.
      const waits = [...this.#waits];
      await this.#options.clock.sleep(pollMs, signal);
      if (signal.aborted) return;
      await this.#ask(waits);
    }
  }

  /** Polls once. A unit counts as unused only if its address was withdrawn before the query. */
  async #ask(waits: readonly (readonly [string, Wait])[]): Promise<void> {
    const { addresses, clock } = this.#options;
    const out = new Set(waits.flatMap(([unit]) => (this.#isOut(unit) ? unit : [])));
    const used = out.size === 0 ? null : await this.#portsInUse();
    const now = clock.monotonic();
    for (const [unit, wait] of waits) {
      const before = this.usage(unit);
      const isUnused = out.has(unit) && wait.routes.every(({ port }) => used?.has(port) === false);
      const holdsRequests = out.has(unit) && addresses?.holdsRequests(wait.routes) === true;
      wait.unusedAt = isUnused ? now : -Infinity;
      wait.heldSince = holdsRequests ? (wait.heldSince ?? now) : null;
      const after = this.usage(unit);
      if (after.isUsed !== before.isUsed || after.heldSince !== before.heldSince) this.#onChange();
    }
  }

  /** Returns this machine's ports that proxies still use, or null if etcd cannot be read. */
  async #portsInUse(): Promise<ReadonlySet<number> | null> {
    try {
      return (await this.#options.proxies?.portsInUse()) ?? new Set();
    } catch (err) {
      this.#options.log.debug({ err }, 'cannot read now which ports the proxies use');
      return null;
    }
  }

  #isOut(unit: string): boolean {
    return this.#options.addresses?.isOutOfTables(unit) === true;
  }
}
