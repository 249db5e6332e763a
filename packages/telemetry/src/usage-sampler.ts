import type { ClockAndLog } from '@muster/core/runtime/log';
import { runPeriodically } from '@muster/core/runtime/periodic';
import { withoutSurgePrefix } from '@muster/core/unit-file/surge-name';
import type { ManagerKind } from '@muster/systemd/files/locations';
import { readCpuAndMemory } from '@muster/systemd/manager/use-meter';
import { readDiskUsage, readMachineCounters } from './machine-usage.ts';
import type { ProjectLookup } from './unit-projects.ts';
import { UsageStore } from './usage-store.ts';
import type { Load } from './usage-store.ts';

const everyMs = 60_000;

interface SamplerOptions extends ClockAndLog {
  readonly manager: ManagerKind;
  /** Returns the names of the cluster's units on this machine. */
  readonly units: () => readonly string[];
  readonly projectsOf: ProjectLookup;
  /** The directory with `proc` and `sys`, for tests. */
  readonly root?: string;
}

interface Counters {
  /** The time on the boot clock. */
  readonly at: number;
  readonly machine: ReturnType<typeof readMachineCounters>;
  readonly units: Awaited<ReturnType<typeof readCpuAndMemory>>;
}

/** Samples the resource usage of this machine and of its projects once a minute. */
export class UsageSampler {
  readonly history = new UsageStore();
  readonly #options: SamplerOptions;
  #last: Counters | null = null;

  constructor(options: SamplerOptions) {
    this.#options = options;
  }

  /** Ends with the signal and never rejects. A failed sample leaves a gap. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, log } = this.#options;
    let isFailing = false;
    await runPeriodically({ clock, everyMs, signal }, async () => {
      try {
        await this.sample();
        isFailing = false;
      } catch (err) {
        if (!isFailing) log.warn({ err }, 'cannot sample the resource usage');
        isFailing = true;
      }
    });
  }

  /** The first call stores nothing, because a rate needs two readings. */
  async sample(): Promise<void> {
    const { clock, manager, root = '' } = this.#options;
    const before = this.#last;
    const now = {
      at: clock.monotonic(),
      machine: readMachineCounters(root),
      units: await readCpuAndMemory(manager, root),
    };
    this.#last = now;
    if (before === null) return;
    const seconds = (now.at - before.at) / 1000;
    const cpus = Math.max(0, now.machine.cpuSeconds - before.machine.cpuSeconds) / seconds;
    this.history.add(clock.now(), {
      machine: { cpus, memoryBytes: now.machine.memoryBytes },
      projects: await this.#projectLoads(before, now, seconds),
      disks: readDiskUsage(root),
    });
  }

  async #projectLoads(before: Counters, now: Counters, seconds: number) {
    const units = this.#options.units();
    const projects = await this.#options.projectsOf(units.map(withoutSurgePrefix));
    const loads = new Map<string, Load>();
    for (const unit of units) {
      const project = projects.get(withoutSurgePrefix(unit));
      const { cpuSeconds = null, memoryBytes = null } = now.units.get(unit) ?? {};
      if (!project || cpuSeconds === null) continue;
      const earlier = before.units.get(unit)?.cpuSeconds ?? 0;
      // A counter that has fallen belongs to a unit that was restarted in between.
      const used = cpuSeconds < earlier ? cpuSeconds : cpuSeconds - earlier;
      const sum = loads.get(project) ?? { cpus: null, memoryBytes: null };
      loads.set(project, {
        cpus: (sum.cpus ?? 0) + used / seconds,
        memoryBytes: memoryBytes === null ? sum.memoryBytes : (sum.memoryBytes ?? 0) + memoryBytes,
      });
    }
    return loads;
  }
}
