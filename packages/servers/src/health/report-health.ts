import { isDatabaseFull, isDiskLow } from '@muster/core/recovery/server-health';
import type { ServerHealth } from '@muster/core/recovery/server-health';
import type { EtcdAdmin } from '@muster/registry/members/etcd-admin';
import type { Store } from '@muster/registry/store/store';

interface Admin {
  readonly store: Store;
  readonly roster: EtcdAdmin['roster'];
}

/** The TTL of the health record's lease. It is long enough to survive two failed renewals. */
const ttlSeconds = 30;
const renewalTimeoutMs = 2000;

/** A changed size is written to etcd only if it differs by both this share and these bytes. */
const minChange = { share: 0.1, bytes: 4 << 20 };

/** Keeps `roster/health/<machine>` up to date, with as few writes as possible. */
export class HealthReporter {
  readonly #admin: Admin;
  #lease: string | null = null;
  /** Whether the health record is attached to the current lease, rather than to an older one. */
  #isOnLease = false;

  constructor(admin: Admin) {
    this.#admin = admin;
  }

  /** Renews the lease and stores significant changes. Call it every 10 s. Throws as `Store.txn`. */
  async report(health: ServerHealth): Promise<void> {
    const { store, roster } = this.#admin;
    const renewal =
      this.#lease === null ? null : await store.renewLease(this.#lease, renewalTimeoutMs);
    if (this.#lease === null || (renewal?.ttlSeconds ?? 0) <= 0) {
      this.#isOnLease = false;
      this.#lease = (await store.grantLease(ttlSeconds)).lease;
    }
    if (this.#isOnLease) {
      const unchanged = roster.lastRead?.revision === renewal?.revision ? roster.lastRead : null;
      const stored = (unchanged ?? (await roster.read())).health.get(health.machine);
      if (stored !== undefined && !hasChanged(health, stored)) return;
    }
    await roster.writeHealth(health, this.#lease);
    this.#isOnLease = true;
  }
}

/**
 * Whether the health has changed enough to be written. Sizes are compared with the stored ones
 * instead of being rounded, because a size near a rounding boundary would be written repeatedly.
 */
function hasChanged(health: ServerHealth, stored: ServerHealth): boolean {
  const before = sizesOf(stored);
  const hasMoved = sizesOf(health).some((figure, i) => {
    const old = before[i] ?? 0;
    return Math.abs(figure - old) >= Math.max(minChange.bytes, old * minChange.share);
  });
  return hasMoved || statesOf(health) !== statesOf(stored);
}

function sizesOf({ member, freeBytes }: ServerHealth): number[] {
  return [member?.databaseBytes ?? 0, member?.usedBytes ?? 0, freeBytes ?? 0];
}

function statesOf(health: ServerHealth): string {
  const { hostname, address, version, member, certificateExpiresAt, backup, due } = health;
  return JSON.stringify([
    [hostname, address, version, certificateExpiresAt, health.lacksAddress, health.fullBackupAt],
    member && [member.version, member.isLearner, member.quotaBytes],
    backup && [backup.savedAt, backup.problem],
    due && [due.work, due.problem],
    health.strays?.map((unrestored) => [unrestored.reason, unrestored.address]),
    [isDatabaseFull(health), isDiskLow(health)],
  ]);
}
