import { usageHistoryShape } from '@muster/core/model/usage-history';
import type {
  UsageHistory,
  UsageHistorySource,
  UsageSeries,
} from '@muster/core/model/usage-history';
import type { DiskUsage } from './machine-usage.ts';

const { intervalMs, length } = usageHistoryShape;
/** A project takes about 3 kB. Further ones have no history until others have expired. */
const most = { projects: 1000, disks: 8 };

export interface Load {
  readonly cpus: number | null;
  readonly memoryBytes: number | null;
}

export interface LoadSample {
  readonly machine: Load;
  readonly projects: ReadonlyMap<string, Load>;
  readonly disks: readonly DiskUsage[];
}

/** A ring buffer has a slot for each interval. NaN marks an empty one. */
const newRing = (): Float32Array => new Float32Array(length).fill(NaN);
const newSums = () => ({ cpus: newRing(), memoryBytes: newRing() });
type Sums = ReturnType<typeof newSums>;

/** Keeps the last 24 hours of this machine's samples in ring buffers. */
export class UsageStore implements UsageHistorySource {
  /** The number of the interval in each slot, which keeps old values out after a jump of the clock. */
  readonly #intervals = new Float64Array(length).fill(NaN);
  readonly #sampleCounts = new Uint32Array(length);
  readonly #machine = newSums();
  readonly #projects = new Map<string, Sums>();
  readonly #disks = new Map<string, { sizeBytes: number; readonly used: Float32Array }>();

  add(at: number, { machine, projects, disks }: LoadSample): void {
    const interval = Math.floor(at / intervalMs);
    const slot = interval % length;
    if (this.#intervals[slot] !== interval) this.#clear(slot);
    this.#intervals[slot] = interval;
    this.#sampleCounts[slot] = (this.#sampleCounts[slot] ?? 0) + 1;
    addLoad(this.#machine, slot, machine);
    for (const [name, load] of projects) {
      if (this.#projects.size >= most.projects && !this.#projects.has(name)) continue;
      addLoad(this.#projects.getOrInsertComputed(name, newSums), slot, load);
    }
    for (const { path, sizeBytes, usedBytes } of disks) {
      if (this.#disks.size >= most.disks && !this.#disks.has(path)) continue;
      const disk = this.#disks.getOrInsertComputed(path, () => ({ sizeBytes, used: newRing() }));
      disk.sizeBytes = sizeBytes;
      disk.used[slot] = usedBytes;
    }
  }

  read(until: number, project?: string): UsageHistory {
    const first = Math.floor(until / intervalMs) - length + 1;
    const slots = Array.from({ length }, (_, index) => {
      const slot = (first + index) % length;
      return this.#intervals[slot] === first + index ? slot : null;
    });
    const series = (valueIn: (slot: number) => number | undefined): UsageSeries =>
      slots.map((slot) => {
        const value = slot === null ? NaN : (valueIn(slot) ?? NaN);
        return Number.isFinite(value) ? Number(value.toPrecision(5)) : null;
      });
    // The mean is over all samples, so that a unit which moves is not counted on two machines.
    const means = (ring?: Float32Array): UsageSeries =>
      series((slot) => (ring?.[slot] ?? NaN) / (this.#sampleCounts[slot] ?? NaN));
    const sums = project === undefined ? this.#machine : this.#projects.get(project);
    const disks = project === undefined ? [...this.#disks] : [];
    return {
      isComplete: slots.map((slot) => slot !== null),
      cpus: means(sums?.cpus),
      memoryBytes: means(sums?.memoryBytes),
      disks: disks.map(([path, { sizeBytes, used }]) => ({
        path,
        sizeBytes,
        usedBytes: series((slot) => used[slot]),
      })),
    };
  }

  /** Empties a slot, and drops the projects and disks that have no other value. */
  #clear(slot: number): void {
    this.#sampleCounts[slot] = 0;
    for (const { cpus, memoryBytes } of [this.#machine, ...this.#projects.values()]) {
      cpus[slot] = NaN;
      memoryBytes[slot] = NaN;
    }
    for (const [name, { cpus }] of this.#projects) {
      if (cpus.every(Number.isNaN)) this.#projects.delete(name);
    }
    for (const [path, { used }] of this.#disks) {
      used[slot] = NaN;
      if (used.every(Number.isNaN)) this.#disks.delete(path);
    }
  }
}

function addLoad(sums: Sums, slot: number, load: Load): void {
  for (const field of ['cpus', 'memoryBytes'] as const) {
    const value = load[field];
    if (value !== null) sums[field][slot] = (sums[field][slot] || 0) + value;
  }
}
