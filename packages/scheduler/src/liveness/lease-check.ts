import type { Clock, LeaseAge, Log, MachineLeases } from '@muster/core';
import { decideBrake, isOverdue } from './brake.ts';
import type { BrakeInput } from './brake.ts';

interface LeaseCheckOptions {
  readonly leases: MachineLeases;
  readonly clock: Clock;
  readonly log: Log;
}

/** So many leases are read together. Round trips are slow while a failover keeps etcd busy. */
const batchSize = 128;

/**
 * Finds out whether other machines are about to vanish. etcd answers for one lease at a time, so in
 * a large cluster the check ends when enough machines are known to be alive. All others count as
 * vanishing, and the brake decides as it would after reading them.
 */
export class LeaseCheck {
  readonly #options: LeaseCheckOptions;
  /** The last answer for each machine, and when it was asked for, in boot-clock ms. */
  readonly #ages = new Map<string, LeaseAge & { readonly askedAt: number }>();

  constructor(options: LeaseCheckOptions) {
    this.#options = options;
  }

  /** Returns the machines whose lease may be overdue or have ended; null: not known. */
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
        'cannot read the leases of machines: units of absent machines are not moved',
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

  /** An answer counts for as long as the lease cannot be overdue, even if it was never renewed. */
  #dropOutdated(): void {
    const now = this.#options.clock.monotonic();
    for (const [machine, age] of this.#ages) {
      const leftSeconds = Math.floor(age.leftSeconds - (now - age.askedAt) / 1000);
      if (isOverdue({ ...age, leftSeconds })) this.#ages.delete(machine);
    }
  }

  /** @returns the machines whose lease is overdue or has ended */
  async #read(machines: readonly string[]): Promise<string[]> {
    const askedAt = this.#options.clock.monotonic();
    const ages = await this.#options.leases.ages(machines);
    const overdue: string[] = [];
    for (const machine of machines) {
      const age = ages.get(machine);
      if (age === undefined) this.#ages.delete(machine);
      else this.#ages.set(machine, { ...age, askedAt });
      if (age === undefined || isOverdue(age)) overdue.push(machine);
    }
    return overdue;
  }
}
