import type { LeaseAge, LeaseAgeReader } from '@muster/core/interfaces/machine-leases';
import type { ClockAndLog } from '@muster/core/runtime/log';
import { decideBrake, isLeaseOverdue } from './brake.ts';
import type { BrakeInput } from './brake.ts';

export interface LeaseCheckOptions extends ClockAndLog {
  readonly leases: LeaseAgeReader;
}

/** The number of leases read at once. Round trips are slow while a failover keeps etcd busy. */
const batchSize = 128;

/**
 * Finds out from their leases whether other machines are about to vanish. Each lease needs a
 * request, so the check stops when enough machines are known to be alive. The unread ones count as
 * vanishing, which does not change the brake's decision.
 */
export class OverdueLeaseFinder {
  readonly #options: LeaseCheckOptions;
  /** The last known lease age of each machine, and when it was requested, in boot-clock ms. */
  readonly #ages = new Map<string, LeaseAge & { readonly askedAt: number }>();

  constructor(options: LeaseCheckOptions) {
    this.#options = options;
  }

  /** Returns the machines whose lease may be overdue or expired. Null if the read fails. */
  async suspects(input: BrakeInput): Promise<ReadonlySet<string> | null> {
    const { log } = this.#options;
    this.#dropOutdated();
    const suspects = new Set(input.others.filter((machine) => !this.#ages.has(machine)));
    const known = input.others.filter((machine) => !suspects.has(machine));
    const queue = [...suspects, ...known];
    const overdue: string[] = [];
    try {
      do {
        const batch = queue.splice(0, batchSize);
        overdue.push(...(await this.#read(batch)));
        for (const machine of batch) suspects.delete(machine);
        for (const machine of overdue) suspects.add(machine);
      } while (queue.length > 0 && decideBrake(input, suspects) !== 'off');
    } catch (err) {
      log.warn(
        { err },
        'cannot read the leases of machines: units of machines that are down are not moved',
      );
      return null;
    }
    if (overdue.length > 0) {
      log.info(
        { machines: overdue },
        'a machine has vanished, and the leases of these are overdue',
      );
    }
    return suspects;
  }

  /** Drops cached lease ages that would be overdue by now if the lease had not been renewed. */
  #dropOutdated(): void {
    const now = this.#options.clock.monotonic();
    for (const [machine, age] of this.#ages) {
      const leftSeconds = Math.floor(age.leftSeconds - (now - age.askedAt) / 1000);
      if (isLeaseOverdue({ ...age, leftSeconds })) this.#ages.delete(machine);
    }
  }

  /** Reads the leases of these machines, and returns those that are overdue or expired. */
  async #read(machines: readonly string[]): Promise<string[]> {
    const askedAt = this.#options.clock.monotonic();
    const ages = await this.#options.leases.ages(machines);
    const overdue: string[] = [];
    for (const machine of machines) {
      const age = ages.get(machine);
      if (age === undefined) this.#ages.delete(machine);
      else this.#ages.set(machine, { ...age, askedAt });
      if (age === undefined || isLeaseOverdue(age)) overdue.push(machine);
    }
    return overdue;
  }
}
