import type { AgentSnapshot } from '@muster/core/interfaces/agent-registry';
import type {
  CheckpointStore,
  InvocationNote,
  UnitCheckpoint,
} from '@muster/core/interfaces/local-state';
import type { Revision } from '@muster/core/model/unit';
import { messageOf } from '@muster/core/runtime/errors';
import type { Log } from '@muster/core/runtime/log';
import type { JobType } from '../decide/unit-task.ts';

const noNote: InvocationNote = {};

/**
 * The checkpoints of all units, in memory and in /run/muster.
 *
 * If /run is full, the copy in memory still counts and is written later. A full /run must not keep
 * the agent from stopping a unit, because that may free the space.
 */
export class CheckpointCache {
  readonly #store: CheckpointStore;
  readonly #log: Pick<Log, 'warn'>;
  readonly #checkpoints = new Map<string, UnitCheckpoint>();
  /** Notes are stored in the checkpoints, but kept apart here so that no plan depends on them. */
  readonly #notes = new Map<string, InvocationNote>();
  readonly #ports = new Map<string, number>();
  readonly #unwritten = new Map<string, string>();

  /** `UnitCheckpoint.acceptedAt` for units that come to this machine now. */
  #acceptedAt: Revision | undefined;

  private constructor(
    store: CheckpointStore,
    log: Pick<Log, 'warn'>,
    stored: ReadonlyMap<string, UnitCheckpoint>,
  ) {
    this.#store = store;
    this.#log = log;
    for (const [unit, { note, ...checkpoint }] of stored) {
      this.#checkpoints.set(unit, checkpoint);
      if (note !== undefined) this.#notes.set(unit, note);
      if (checkpoint.port !== undefined) this.#ports.set(unit, checkpoint.port);
    }
  }

  /** @throws when the checkpoints cannot be read: the agent must not act as if there were none */
  static async load(store: CheckpointStore, log: Pick<Log, 'warn'>): Promise<CheckpointCache> {
    return new CheckpointCache(store, log, await store.load());
  }

  /** Call this with the snapshot that the next checkpoints will be based on. */
  follow({ keepsUnits, acceptedAt }: AgentSnapshot): void {
    this.#acceptedAt = keepsUnits === true ? acceptedAt : undefined;
  }

  all(): UnitCheckpoint[] {
    return [...this.#checkpoints.values()];
  }

  units(): Iterable<string> {
    return this.#checkpoints.keys();
  }

  get(unit: string): UnitCheckpoint | null {
    return this.#checkpoints.get(unit) ?? null;
  }

  noteOf(unit: string): InvocationNote {
    return this.#notes.get(unit) ?? noNote;
  }

  /** Stores what the agent has observed of a unit's runs. `retry` repeats a failed write. */
  async note(unit: string, note: InvocationNote): Promise<void> {
    this.#notes.set(unit, note);
    const checkpoint = this.#checkpoints.get(unit);
    if (checkpoint !== undefined) await this.#write(checkpoint);
  }

  /**
   * Updates the unit's note for a requested job, so that the run which the job ends is not counted
   * as a crash. A start or restart also clears the last crash. The next checkpoint stores the note.
   */
  noteOrder(unit: string, job: JobType): void {
    const note = this.#notes.get(unit);
    if (note === undefined) return;
    const ends =
      job === 'start' ? {} : { active: undefined, ended: note.active?.invocationId ?? note.ended };
    this.#notes.set(unit, { ...note, ...ends, crash: job === 'stop' ? note.crash : undefined });
  }

  /** Sets the port in the unit's current checkpoint and in all later ones. Null removes it. */
  async setPort(unit: string, port: number | null): Promise<void> {
    if (port === null) this.#ports.delete(unit);
    else this.#ports.set(unit, port);
    const checkpoint = this.get(unit);
    if (checkpoint !== null && (checkpoint.port ?? null) !== port) await this.keep(checkpoint);
  }

  /** Returns the units whose checkpoint could not be written, and why, in one sentence. */
  get unwritten(): ReadonlyMap<string, string> {
    return this.#unwritten;
  }

  /**
   * Writes a checkpoint that must be on disk before a start or restart, lest a crash repeat that.
   * @throws if the write fails; the old checkpoint then remains in effect
   */
  async save(next: UnitCheckpoint): Promise<void> {
    const checkpoint = this.#withPort(this.#withAcceptance(next));
    await this.#store.save(this.#withNote(checkpoint));
    this.#checkpoints.set(checkpoint.unit, checkpoint);
    this.#unwritten.delete(checkpoint.unit);
  }

  /** Updates the checkpoint in memory and tries to write it. `retry` repeats a failed write. */
  async keep(next: UnitCheckpoint): Promise<void> {
    const checkpoint = this.#withPort(this.#withAcceptance(next));
    const { unit, hash } = checkpoint;
    const note = this.noteOf(unit);
    // A recorded crash belongs to one version of the unit file, so a new hash clears it.
    if (note.crash !== undefined && this.get(unit)?.hash !== hash)
      this.#notes.set(unit, { ...note, crash: undefined });
    this.#checkpoints.set(unit, checkpoint);
    await this.#write(checkpoint);
  }

  async remove(unit: string): Promise<void> {
    await this.#store.remove(unit);
    this.#checkpoints.delete(unit);
    this.#notes.delete(unit);
    this.#unwritten.delete(unit);
  }

  /** Writes the checkpoints that could not be written before. */
  async retry(): Promise<void> {
    for (const unit of this.#unwritten.keys()) {
      const checkpoint = this.#checkpoints.get(unit);
      if (checkpoint !== undefined) await this.#write(checkpoint);
    }
  }

  #withAcceptance(checkpoint: UnitCheckpoint): UnitCheckpoint {
    if (checkpoint.acceptedAt !== undefined) return checkpoint;
    const before = this.#checkpoints.get(checkpoint.unit);
    const acceptedAt = before === undefined ? this.#acceptedAt : before.acceptedAt;
    return acceptedAt === undefined ? checkpoint : { ...checkpoint, acceptedAt };
  }

  #withPort(checkpoint: UnitCheckpoint): UnitCheckpoint {
    const port = this.#ports.get(checkpoint.unit);
    if (checkpoint.port === port) return checkpoint;
    const { port: _before, ...rest } = checkpoint;
    return port === undefined ? rest : { ...rest, port };
  }

  #withNote(checkpoint: UnitCheckpoint): UnitCheckpoint {
    const note = this.#notes.get(checkpoint.unit);
    return note === undefined ? checkpoint : { ...checkpoint, note };
  }

  async #write(checkpoint: UnitCheckpoint): Promise<void> {
    const { unit } = checkpoint;
    try {
      await this.#store.save(this.#withNote(checkpoint));
      this.#unwritten.delete(unit);
    } catch (err) {
      if (!this.#unwritten.has(unit))
        this.#log.warn({ err, unit }, 'cannot write the checkpoint of a unit');
      this.#unwritten.set(unit, messageOf(err));
    }
  }
}
