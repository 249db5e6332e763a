import { setImmediate as nextTurn } from 'node:timers/promises';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { usageSampleCacheMs } from '@muster/core/model/usage';
import type { CgroupCounters, UsageSample } from '@muster/core/model/usage';
import { messageOf, SystemdUnavailableError } from '@muster/core/runtime/errors';
import { OomKillCounter } from './oom-kills.ts';
import type { OomKillOptions } from './oom-kills.ts';
import type { ManagerKind } from '../files/locations.ts';
import { unlessMissing } from '../programs/system-errors.ts';

const unitsInOneTurn = 50;

/** Measures the resource usage of units on demand, from their cgroups. It never calls systemd. */
export class UsageMeter {
  /** Returns the names of the units to measure. */
  units: () => readonly string[] = () => [];
  /** Measures the images of `DiskMax=`, by unit. */
  disks: () => ReadonlyMap<string, CgroupCounters['disk'] | null> = () => new Map();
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
    const disks = this.disks();
    const at = clock.monotonic();
    const units: CgroupCounters[] = [];
    for (const unit of names.filter((name) => cgroups.has(name) || name.endsWith('.service'))) {
      const oomKills = kills === null ? null : (kills.get(unit) ?? 0);
      const disk = disks.get(unit);
      units.push({
        unit,
        ...readCgroupCounters(cgroups.get(unit)),
        oomKills,
        ...(disk && { disk }),
      });
      if (units.length % unitsInOneTurn === 0) await nextTurn();
    }
    return { at, units };
  }
}

/* Reads the files of cgroup v2. They are in memory, so the reads are synchronous. */

/** Returns a manager's cgroup. On a hybrid system it is in `unified`, and counts only CPU time. */
export function managerCgroup(mount: string, manager: ManagerKind): string {
  const top = existsSync(join(mount, 'cgroup.controllers')) ? mount : join(mount, 'unified');
  if (manager === 'system') return top;
  const uid = process.getuid?.() ?? 0;
  return join(top, `user.slice/user-${uid}.slice/user@${uid}.service`);
}

function hasMemoryController(cgroup: string): boolean {
  return /\bmemory\b/.test(readIn(cgroup, 'cgroup.controllers') ?? '');
}

/** Yields the name and cgroup of each unit but slices. It skips cgroups that a unit has made. */
export function* unitCgroups(parent: string): Generator<[string, string]> {
  const entries = unlessMissing(() => readdirSync(parent, { withFileTypes: true }), 'ENODEV');
  for (const entry of entries ?? []) {
    if (!entry.isDirectory()) continue;
    const path = join(parent, entry.name);
    if (entry.name.endsWith('.slice')) yield* unitCgroups(path);
    // systemd puts `_` before a name that could be one of the kernel's, such as `memory.service`.
    else yield [entry.name.replace(/^_/, ''), path];
  }
}

/** Reads a cgroup's CPU, memory, task and I/O counters. All are null without a cgroup. */
function readCgroupCounters(cgroup: string | undefined): Omit<CgroupCounters, 'unit' | 'oomKills'> {
  const devices = readIn(cgroup, 'io.stat');
  const sumOf = (pattern: RegExp): number | null =>
    devices === null
      ? null
      : [...devices.matchAll(pattern)].reduce((sum, [, n]) => sum + Number(n), 0);
  return {
    ...cpuAndMemoryOf(cgroup),
    memoryMaxBytes: numberIn(cgroup, 'memory.max'),
    tasks: numberIn(cgroup, 'pids.current'),
    readBytes: sumOf(/ rbytes=(\d+)/g),
    writtenBytes: sumOf(/ wbytes=(\d+)/g),
  };
}

/** Reads only the CPU time and the memory, for all units that have a cgroup. */
export async function readCpuAndMemory(manager: ManagerKind, root = '') {
  const units = new Map<string, Pick<CgroupCounters, 'cpuSeconds' | 'memoryBytes'>>();
  for (const [unit, cgroup] of unitCgroups(managerCgroup(`${root}/sys/fs/cgroup`, manager))) {
    units.set(unit, cpuAndMemoryOf(cgroup));
    if (units.size % unitsInOneTurn === 0) await nextTurn();
  }
  return units;
}

function cpuAndMemoryOf(cgroup: string | undefined) {
  const microseconds = numberIn(cgroup, 'cpu.stat', /^usage_usec (\d+)$/m);
  return {
    cpuSeconds: microseconds === null ? null : microseconds / 1e6,
    memoryBytes: numberIn(cgroup, 'memory.current'),
  };
}

function numberIn(cgroup: string | undefined, file: string, pattern = /^(\d+)$/m): number | null {
  const digits = pattern.exec(readIn(cgroup, file) ?? '')?.[1];
  return digits === undefined ? null : Number(digits);
}

/** A disabled controller has no files, and a cgroup that is removed during a read gives ENODEV. */
function readIn(cgroup: string | undefined, file: string): string | null {
  if (cgroup === undefined) return null;
  return unlessMissing(() => readFileSync(join(cgroup, file), 'utf8'), 'ENODEV');
}
