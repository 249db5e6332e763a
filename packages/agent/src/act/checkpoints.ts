import { messageOf } from '@muster/core';
import type { CheckpointStore, Log, UnitCheckpoint } from '@muster/core';

/**
 * The checkpoints of all units, in memory and in /run/muster.
 *
 * If /run is full, the copy in memory still counts and is written later. A full /run must not keep
 * the agent from stopping a unit, because that may free the space.
 */
export class Checkpoints {
  readonly #store: CheckpointStore;
  readonly #log: Pick<Log, 'warn'>;
  readonly #checkpoints: Map<string, UnitCheckpoint>;
  readonly #unwritten = new Map<string, string>();

  private constructor(
    store: CheckpointStore,
    log: Pick<Log, 'warn'>,
    notes: ReadonlyMap<string, UnitCheckpoint>,
  ) {
    this.#store = store;
    this.#log = log;
    this.#checkpoints = new Map(notes);
  }

  /** @throws when the checkpoints cannot be read: the agent must not act as if there were none */
  static async load(store: CheckpointStore, log: Pick<Log, 'warn'>): Promise<Checkpoints> {
    return new Checkpoints(store, log, await store.load());
  }

  units(): Iterable<string> {
    return this.#checkpoints.keys();
  }

  get(unit: string): UnitCheckpoint | null {
    return this.#checkpoints.get(unit) ?? null;
  }

  /** Returns the units whose checkpoint could not be written, and why, in one sentence. */
  get unwritten(): ReadonlyMap<string, string> {
    return this.#unwritten;
  }

  /**
   * For the checkpoint before a start or restart, which must not be repeated after a crash.
   * @throws when it cannot be written; the old checkpoint stays then
   */
  async save(checkpoint: UnitCheckpoint): Promise<void> {
    await this.#store.save(checkpoint);
    this.#checkpoints.set(checkpoint.unit, checkpoint);
    this.#unwritten.delete(checkpoint.unit);
  }

  /** Changes the checkpoint in any case. If it cannot be written, `retry` tries again. */
  async keep(checkpoint: UnitCheckpoint): Promise<void> {
    this.#checkpoints.set(checkpoint.unit, checkpoint);
    await this.#write(checkpoint);
  }

  async remove(unit: string): Promise<void> {
    await this.#store.remove(unit);
    this.#checkpoints.delete(unit);
    this.#unwritten.delete(unit);
  }

  /** Writes the checkpoints that could not be written before. */
  async retry(): Promise<void> {
    for (const unit of this.#unwritten.keys()) {
      const checkpoint = this.#checkpoints.get(unit);
      if (checkpoint !== undefined) await this.#write(checkpoint);
    }
  }

  async #write(checkpoint: UnitCheckpoint): Promise<void> {
    const { unit } = checkpoint;
    try {
      await this.#store.save(checkpoint);
      this.#unwritten.delete(unit);
    } catch (err) {
      if (!this.#unwritten.has(unit))
        this.#log.warn({ err, unit }, 'cannot write the checkpoint of a unit');
      this.#unwritten.set(unit, messageOf(err));
    }
  }
}
