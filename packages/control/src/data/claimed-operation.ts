import type { ClusterView } from '@muster/core/interfaces/cluster-view';
import type { UnitRegistry } from '@muster/core/interfaces/unit-registry';
import type { DataOperation } from '@muster/core/model/data-operation';
import { CommandFailedError } from '@muster/core/runtime/command-errors';
import { Mutex } from '@muster/core/runtime/concurrency';
import { ConflictError } from '@muster/core/runtime/errors';
import { viewCatchUpTimeoutMs } from '../common/retry.ts';

type Changes = Partial<DataOperation>;

/**
 * The record of an operation as one task of the leader holds it. All writes of the task compare the
 * record's revision, so that none takes effect after another task has claimed the record.
 */
export class ClaimedOperation {
  readonly #units: UnitRegistry;
  readonly #view: ClusterView;
  readonly #mutex = new Mutex();
  readonly #canceled = new AbortController();
  readonly #ended = new AbortController();
  #record: DataOperation;

  /** The first `save` stores the claim. */
  constructor(units: UnitRegistry, view: ClusterView, record: DataOperation) {
    this.#units = units;
    this.#view = view;
    this.#record = { ...record, claim: record.modRevision };
    if (record.isCanceled) this.#cancel();
  }

  get record(): DataOperation {
    return this.#record;
  }

  get canceled(): AbortSignal {
    return this.#canceled.signal;
  }

  /** Aborts when the task must not act any more. */
  get ended(): AbortSignal {
    return this.#ended.signal;
  }

  end(reason: unknown = new ConflictError('this task no longer has the operation')): void {
    this.#ended.abort(reason);
  }

  /** Takes note of a cancellation, or of the loss of the claim. */
  refresh(): void {
    const { unit, claim, modRevision } = this.#record;
    const stored = this.#view.snapshot().dataOperations.get(unit);
    if (stored !== undefined && stored.modRevision <= modRevision) return;
    if (stored === undefined || stored.claim !== claim || stored.result !== undefined)
      return this.end();
    this.#record = stored;
    if (stored.isCanceled) this.#cancel();
  }

  /** Afterwards, the view has everything that was written before. A failure ends the task. */
  save(changes: Changes): Promise<void> {
    return this.#mutex.run(async () => {
      let isWritten = false;
      while (!isWritten) {
        this.ended.throwIfAborted();
        if (changes.phase === 'switching') this.canceled.throwIfAborted();
        isWritten = await this.#tryToWrite(changes).catch((error: unknown) => {
          // The write may have taken effect, so only a new task can know the state.
          this.end(error);
          throw error;
        });
      }
    });
  }

  /** Calls `write` with a registry whose writes have a conflict if the record has changed. */
  async write<T>(write: (units: UnitRegistry) => Promise<T>): Promise<T> {
    await this.save({});
    return this.#mutex.run(() => {
      this.ended.throwIfAborted();
      return write(this.#units.dataOperations.whileUnchanged(this.#record));
    });
  }

  async #tryToWrite(changes: Changes): Promise<boolean> {
    const next = { ...this.#record, ...changes };
    const written = await this.#units.dataOperations.write(next.unit, next, next.modRevision);
    if (written.type === 'written')
      await this.#view.atLeast(written.revision, viewCatchUpTimeoutMs);
    else await this.#view.refresh(viewCatchUpTimeoutMs);
    this.refresh();
    return written.type === 'written';
  }

  #cancel(): void {
    this.#canceled.abort(new CommandFailedError(`the ${this.#record.kind} was canceled`));
  }
}
