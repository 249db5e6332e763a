import { isDatabaseFull, isDiskLow } from '@muster/core/recovery';
import type { ServerHealth } from '@muster/core/recovery';
import type { EtcdAdmin, Store } from '@muster/registry';

interface Admin {
  readonly store: Store;
  readonly roster: EtcdAdmin['roster'];
}

/** A report outlasts two renewals that fail. */
const ttlSeconds = 30;
const renewalLimitMs = 2000;

/** A figure counts as changed if it differs by this share and by this much from the stored one. */
const step = { share: 0.1, bytes: 4 << 20 };

/** Keeps `roster/health/<machine>` up to date, with as few writes as possible. */
export class HealthReporter {
  readonly #admin: Admin;
  #lease: string | null = null;
  /** The stored report is on the lease of an earlier musterd, until this one has written it. */
  #isOnLease = false;

  constructor(admin: Admin) {
    this.#admin = admin;
  }

  /** Has to be called every 10 s. @throws as `Store.txn` */
  async report(health: ServerHealth): Promise<void> {
    const { store, roster } = this.#admin;
    if (
      this.#lease === null ||
      (await store.renewLease(this.#lease, renewalLimitMs)).ttlSeconds <= 0
    ) {
      this.#isOnLease = false;
      this.#lease = (await store.grantLease(ttlSeconds)).lease;
    }
    const stored = this.#isOnLease ? (await roster.read()).health.get(health.machine) : undefined;
    if (stored !== undefined && !isNews(health, stored)) return;
    await roster.writeHealth(health, this.#lease);
    this.#isOnLease = true;
  }
}

/**
 * Compares with the stored figures instead of rounding, because a figure at the border between two
 * rounded ones would be written again and again.
 */
function isNews(health: ServerHealth, stored: ServerHealth): boolean {
  const before = figuresOf(stored);
  const hasMoved = figuresOf(health).some((figure, i) => {
    const old = before[i] ?? 0;
    return Math.abs(figure - old) >= Math.max(step.bytes, old * step.share);
  });
  return hasMoved || statesOf(health) !== statesOf(stored);
}

function figuresOf({ member, freeBytes }: ServerHealth): number[] {
  return [member?.databaseBytes ?? 0, member?.usedBytes ?? 0, freeBytes ?? 0];
}

function statesOf(health: ServerHealth): string {
  const { hostname, address, version, member, certificateExpiresAt, backup, due } = health;
  return JSON.stringify([
    [hostname, address, version, certificateExpiresAt, health.lacksAddress],
    member && [member.version, member.isLearner, member.quotaBytes],
    backup && [backup.savedAt, backup.problem],
    due && [due.work, due.problem],
    health.strays?.map((stray) => [stray.reason, stray.address]),
    [isDatabaseFull(health), isDiskLow(health)],
  ]);
}
