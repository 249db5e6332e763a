import { setImmediate as nextTurn } from 'node:timers/promises';
import { messageOf, usageSampleCacheMs, SystemdUnavailableError } from '@muster/core';
import type { CgroupCounters, UsageSample } from '@muster/core';
import {
  hasMemoryController,
  managerCgroup,
  readCgroupCounters,
  unitCgroups,
} from './cgroup-counters.ts';
import { OomKillCounter } from './oom-kills.ts';
import type { OomKillOptions } from './oom-kills.ts';

const unitsInOneTurn = 50;

/** Measures the resource usage of units on demand, from their cgroups. It never calls systemd. */
export class UsageMeter {
  /** Returns the names of the units to measure. */
  units: () => readonly string[] = () => [];
  readonly #options: OomKillOptions;
  readonly #oomKills: OomKillCounter;
  #sample: Promise<UsageSample> | null = null;
  #keptUntil = 0;

  constructor(options: OomKillOptions) {
    this.#options = options;
    this.#oomKills = new OomKillCounter(options);
  }

  /** Samples all services, and other units that have a cgroup. @throws {SystemdUnavailableError} */
  sample(): Promise<UsageSample> {
    const { clock } = this.#options;
    if (this.#sample !== null && clock.monotonic() < this.#keptUntil) return this.#sample;
    this.#keptUntil = Infinity;
    this.#sample = this.#measure()
      .catch((cause: unknown) => {
        throw new SystemdUnavailableError(`cannot measure units: ${messageOf(cause)}`, { cause });
      })
      .finally(() => (this.#keptUntil = clock.monotonic() + usageSampleCacheMs));
    return this.#sample;
  }

  async #measure(): Promise<UsageSample> {
    const { manager, clock, root = '' } = this.#options;
    const names = this.units();
    if (names.length === 0) return { at: clock.monotonic(), units: [] };
    const top = managerCgroup(`${root}/sys/fs/cgroup`, manager);
    // Without the memory controller, systemd does not log OOM kills.
    const kills = hasMemoryController(top) ? await this.#oomKills.read() : null;
    const cgroups = new Map(unitCgroups(top));
    const at = clock.monotonic();
    const units: CgroupCounters[] = [];
    for (const unit of names.filter((name) => cgroups.has(name) || name.endsWith('.service'))) {
      const oomKills = kills === null ? null : (kills.get(unit) ?? 0);
      units.push({ unit, ...readCgroupCounters(cgroups.get(unit)), oomKills });
      if (units.length % unitsInOneTurn === 0) await nextTurn();
    }
    return { at, units };
  }
}
