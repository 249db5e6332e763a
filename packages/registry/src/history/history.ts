import { HistoryCompactedError } from '@muster/core/interfaces/history';
import type {
  ChangeBatch,
  RecordHistory,
  HistoryQuery,
  RecordChangeStream,
} from '@muster/core/interfaces/history';
import type { Revision } from '@muster/core/model/unit';
import { InvalidInputError, StoreUnavailableError } from '@muster/core/runtime/errors';
import { linkSignals } from '@muster/core/runtime/signals';
import { withTimeout } from '@muster/core/runtime/timeout';
import { ChangeStream } from './change-stream.ts';
import { findHistoryEnd } from './history-end.ts';
import { CompactedError, get, singleKeyRange } from '../store/store.ts';
import type { Watch } from '../store/store.ts';
import type { StoreContext } from '../view/store-context.ts';

interface StoreHistoryOptions extends StoreContext {
  /** Aborts when the registry is closed. */
  readonly closing: AbortSignal;
}

const oldestTimeoutMs = 5000;

/**
 * Reads the history that etcd keeps, with a watch that starts at an old revision. Each reader has a
 * stream of its own. All keys are one range, because etcd delivers the changes of a transaction
 * together only within a range.
 */
export class EtcdHistoryReader implements RecordHistory {
  readonly #options: StoreHistoryOptions;

  constructor(options: StoreHistoryOptions) {
    this.#options = options;
  }

  async open({ after: requested, follow, signal }: HistoryQuery): Promise<RecordChangeStream> {
    const { revision: until } = await this.#options.identity.read([]);
    const after =
      requested === 'oldest' ? await this.#oldest() : requested === 'now' ? until : requested;
    if (after > until) {
      throw new InvalidInputError(`there is no revision ${after}, the newest is ${until}`);
    }
    const { store, keys } = this.#options;
    try {
      // This read fails at once if the revision is compacted. A watch would report that later.
      const revision = Math.max(1, after);
      await store.txn({ success: [get(singleKeyRange(keys.cluster), { revision })] });
      const end = follow ? null : await findHistoryEnd(store, keys.all, { after, until });
      const stream = new ChangeStream(this.#options, after + 1, end);
      return { after, batches: this.#read(stream, signal) };
    } catch (error) {
      throw await this.#translateError(error);
    }
  }

  async *#read(stream: ChangeStream, requested: AbortSignal): AsyncGenerator<ChangeBatch> {
    using stop = linkSignals([requested, this.#options.closing]);
    try {
      yield* stream.read(stop.signal);
    } catch (error) {
      throw await this.#translateError(error);
    }
  }

  async #translateError(error: unknown): Promise<unknown> {
    if (!(error instanceof CompactedError)) return error;
    return new HistoryCompactedError(error.oldest ?? (await this.#oldest()), { cause: error });
  }

  /**
   * Returns the oldest revision that etcd keeps. etcd reports it only to a watch that starts too
   * early. This one watches the `cluster` key, which always exists: if etcd has never compacted,
   * the first event of that key arrives instead of the error.
   */
  async #oldest(): Promise<Revision> {
    const { store, keys, clock } = this.#options;
    let watch: Watch | undefined;
    const reported = new Promise<Revision>((resolve, reject) => {
      watch = store.watch([{ range: singleKeyRange(keys.cluster), from: 1 }], {
        opened: () => undefined,
        events: () => resolve(1),
        failed: (error) => {
          if (error instanceof CompactedError && error.oldest !== null) resolve(error.oldest);
          else reject(error);
        },
      });
    });
    const oldest = await withTimeout(reported, oldestTimeoutMs, clock).finally(() =>
      watch?.close(),
    );
    if (oldest !== null) return oldest;
    throw new StoreUnavailableError('etcd does not report its oldest revision');
  }
}
