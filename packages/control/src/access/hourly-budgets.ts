import type { Clock } from '@muster/core/runtime/clock';
import { formatBytes } from '@muster/core/text/quantities';
import { perServer } from '../common/context.ts';
import type { ProjectByteBudget } from '../common/context.ts';
import { RequestError } from '../common/errors.ts';

/** The bytes charged for each write, to cover its own records and those that it causes. */
export const budgetBytesPerWrite = 1024;

export function budgetBytesForUnits(units: number, texts: Iterable<string>): number {
  const textBytes = [...texts].reduce((sum, text) => sum + Buffer.byteLength(text), 0);
  return units * budgetBytesPerWrite + textBytes;
}

const hourMs = 3600_000;
const stores = {
  etcd: { maxBytes: 10 * 1024 ** 2, what: 'for etcd' },
  files: { maxBytes: 2 * 1024 ** 3, what: 'of Files=' },
} as const;

/**
 * Limits the bytes that a project's deployers write per hour, so that they cannot fill etcd or the
 * bundle replicas. An hour begins with the first write. Each musterd counts on its own, in memory.
 */
class DeployerWriteBudgets {
  readonly #clock: Clock;
  readonly #hours = new Map<string, { readonly endsAt: number; readonly spent: number }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** @param isRetreat - the request may use twice the budget, so that a team can still end a bad release */
  of(project: string, isRetreat: boolean): ProjectByteBudget {
    return { spend: (store, bytes) => this.#spend(project, store, bytes, isRetreat) };
  }

  #spend(project: string, store: keyof typeof stores, bytes: number, isRetreat: boolean): void {
    const { maxBytes, what } = stores[store];
    const now = this.#clock.monotonic();
    const key = `${store} ${project}`;
    for (const [each, hour] of this.#hours) if (hour.endsAt <= now) this.#hours.delete(each);
    const { endsAt, spent } = this.#hours.get(key) ?? { endsAt: now + hourMs, spent: 0 };
    if (spent + bytes <= (isRetreat ? 2 : 1) * maxBytes)
      return void this.#hours.set(key, { endsAt, spent: spent + bytes });
    const seconds = Math.ceil((endsAt - now) / 1000);
    const remedy = bytes > maxBytes ? 'send less' : `try again in ${Math.ceil(seconds / 60)} min`;
    const message = `the deployers of ${project} may send ${formatBytes(maxBytes)} ${what} in an hour, and this is more than is left: ${remedy}, or ask an admin`;
    throw new RequestError('over-budget', message, { retryAfterSeconds: seconds });
  }
}

export const deployerBudgetsOf = perServer(({ clock }) => new DeployerWriteBudgets(clock));

/** Each entry is charged this much, because it takes disk space even if its content is known. */
export const budgetBytesPerBundleEntry = 256;
