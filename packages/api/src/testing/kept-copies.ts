import type { KeptUnitFile } from '@muster/core/recovery/kept';
import { hashUnitFile, parseUnitFile, serializeUnitFile } from '@muster/core/unit-file/parser';
import { createKeyBuilder } from '../../../registry/src/records/keys.ts';
import type { PlacedCluster } from '../../../registry/src/testing/placed-cluster.ts';

const keys = createKeyBuilder('/muster');

/** Plays the agents of machines that keep units since a restore. */
export class KeptCopies {
  /** The content of `kept.json`. */
  readonly files = new Map<string, KeptUnitFile>();
  readonly #cluster: PlacedCluster;

  constructor(cluster: PlacedCluster) {
    this.#cluster = cluster;
  }

  readonly load = async (): Promise<ReadonlyMap<string, KeptUnitFile>> => this.files;

  /** Reports that a machine runs a unit with this file, and keeps it. */
  async keep(unit: string, machine: string, file: string): Promise<void> {
    const parsed = parseUnitFile(file);
    const hash = hashUnitFile(parsed);
    this.files.set(unit, { hash, text: serializeUnitFile(parsed) });
    const order = { desiredState: 'launched', hash, restarts: 0, modRevision: 0 } as const;
    const kept = { desiredState: 'launched', orderedAt: 1, acceptedAt: 1 } as const;
    this.#cluster.report(
      { ...order, unit, machine, role: 'holder', incarnation: 1, reason: '' },
      { kept, bootId: `boot-${machine.slice(0, 4)}` },
    );
    await this.#seen();
  }

  isReleased(unit: string, machine: string): boolean {
    return this.#cluster.store.value(keys.release(machine, unit)) !== null;
  }

  /** Ends a copy, as its agent does after a release. */
  async end(unit: string, machine: string): Promise<void> {
    const success = [{ type: 'delete', key: keys.state(machine, unit) }] as const;
    await this.#cluster.store.connect('the test').txn({ success });
    await this.#seen();
  }

  async #seen(): Promise<void> {
    await (await this.#cluster.units.cluster()).atLeast(this.#cluster.store.revision, 1000);
  }
}
