import type { CheckpointStore, UnitCheckpoint } from '@muster/core/interfaces/local-state';

/** Stores checkpoints in memory. Like /run, it outlives an agent but not a reboot. */
export class MemoryCheckpointStore implements CheckpointStore {
  readonly #bootId: string;
  readonly #checkpoints = new Map<string, UnitCheckpoint>();
  /** While true, `save` fails. */
  isFull = false;

  constructor(bootId: string) {
    this.#bootId = bootId;
  }

  async load(): Promise<ReadonlyMap<string, UnitCheckpoint>> {
    return new Map(
      [...this.#checkpoints].filter(([, checkpoint]) => checkpoint.bootId === this.#bootId),
    );
  }

  async save(checkpoint: UnitCheckpoint): Promise<void> {
    if (this.isFull)
      throw new Error(`cannot write ${checkpoint.unit}.json: no space left on device`);
    this.#checkpoints.set(checkpoint.unit, checkpoint);
  }

  async remove(unit: string): Promise<void> {
    this.#checkpoints.delete(unit);
  }
}
