import {
  amountOn,
  capacityOf,
  parseRequirements,
  parseUnitFile,
  UnitFileSyntaxError,
} from '@muster/core';
import type { ClusterSnapshot, Machine, Need } from '@muster/core';
import type { MachineBody } from '@muster/protocol';

/** An amount has a specifier, or goes on in the next line. Otherwise instances share an entry. */
const mayDependOnInstance = /^[\w-]*(?:Memory|CPU|Disk|Tasks)\w*=.*(?:%[a-z]|\\$)/im;

/**
 * Caches the resources that units reserve on their machines. The key is the content and the name of
 * the unit, so an entry never becomes outdated. Holds at most 50,000 entries.
 */
export class ResourceCache {
  readonly #needs = new Map<string, readonly Need[]>();

  /** @param text - normalised text of the unit file; undefined when it is missing in etcd */
  needsOf(name: string, hash: string, text: string | undefined): readonly Need[] {
    // Most units reserve nothing. This check avoids parsing their files.
    if (text === undefined || !/^(?:Memory|CPU|Disk|Tasks)\w+=/m.test(text)) return [];
    const key = `${hash} ${mayDependOnInstance.test(text) ? name : name.replace(/@.+\./, '@.')}`;
    const known = this.#needs.get(key);
    if (known !== undefined) return known;
    if (this.#needs.size >= 50_000) this.#needs.clear();
    const needs = needsIn(name, text);
    this.#needs.set(key, needs);
    return needs;
  }
}

function needsIn(name: string, text: string): readonly Need[] {
  try {
    return parseRequirements(parseUnitFile(text), name).requirements.resources?.needs ?? [];
  } catch (error) {
    if (error instanceof UnitFileSyntaxError) return [];
    throw error;
  }
}

/** Returns for each present machine the sum of what the units assigned to it reserve. */
export function allocatedByMachine(
  { machines, assignments, files }: ClusterSnapshot,
  cache: ResourceCache,
): ReadonlyMap<string, MachineBody['promised']> {
  const sums = new Map(
    [...machines.values()].map((machine) => [machine.id, new AllocatedSum(machine)] as const),
  );
  for (const [name, byMachine] of assignments) {
    for (const { machine, hash } of byMachine.values()) {
      const sum = sums.get(machine);
      if (sum === undefined) continue;
      for (const need of cache.needsOf(name, hash, files.get(hash))) sum.add(need);
    }
  }
  return new Map([...sums].map(([id, sum]) => [id, sum.body()]));
}

class AllocatedSum {
  readonly #total: ReturnType<typeof capacityOf>;
  readonly #sum = { memory: 0, cpu: 0, disk: 0, tasks: 0 };

  constructor({ capacity }: Machine) {
    this.#total = capacityOf(capacity);
  }

  add(need: Need): void {
    this.#sum[need.kind] += amountOn(this.#total, need);
  }

  body(): MachineBody['promised'] {
    const { memory, cpu, disk, tasks } = this.#sum;
    return { cpus: cpu / 1000, memoryBytes: memory, diskBytes: disk, tasks };
  }
}
