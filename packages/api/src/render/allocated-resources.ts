import { amountOn, capacityOf, storedFacts } from '@muster/core';
import type { ClusterSnapshot, Machine, Need } from '@muster/core';
import type { MachineBody } from '@muster/protocol';

/** Returns for each present machine the sum of what the units assigned to it reserve. */
export function allocatedByMachine({
  machines,
  assignments,
  files,
}: ClusterSnapshot): ReadonlyMap<string, MachineBody['promised']> {
  const sums = new Map(
    [...machines.values()].map((machine) => [machine.id, new AllocatedSum(machine)] as const),
  );
  for (const [name, byMachine] of assignments) {
    for (const { machine, hash } of byMachine.values()) {
      const sum = sums.get(machine);
      if (sum === undefined) continue;
      for (const need of storedFacts({ files }, name, hash).needs) sum.add(need);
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
