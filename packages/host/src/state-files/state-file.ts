import { Mutex } from '@muster/core/runtime/concurrency';
import { MusterError } from '@muster/core/runtime/errors';
import { parseRecord } from '@muster/core/text/json-fields';
import type { JsonFields } from '@muster/core/text/json-fields';
import { readFileIfPresent, writeFileAtomically } from './atomic-file.ts';
import { isDiskFullError, overwriteJsonInPlace } from './disk-full.ts';

/** The content of a state file is invalid. */
export class StateFileDamagedError extends MusterError {
  readonly code = 'state-file-damaged';
  readonly path: string;
  readonly problem: string;

  constructor(path: string, problem: string, options?: { cause?: unknown }) {
    super(`${path} is damaged: ${problem}`, options);
    this.path = path;
    this.problem = problem;
  }
}

/** A JSON file with one record, which only its owner can read. */
export class StateFile<T> {
  readonly path: string;
  readonly #parse: (value: unknown) => T | null;
  readonly #writes = new RetryableWriteQueue();

  /** @param parse - returns null if the value is not a valid record */
  constructor(path: string, parse: (value: unknown) => T | null) {
    this.path = path;
    this.#parse = parse;
  }

  /**
   * Returns null if the file does not exist.
   * @throws {StateFileDamagedError}
   */
  async load(): Promise<T | null> {
    const text = await readFileIfPresent(this.path);
    if (text === null) return null;
    if (text === '') throw new StateFileDamagedError(this.path, 'it is empty');
    let value: unknown;
    try {
      value = JSON.parse(text);
    } catch (error) {
      throw new StateFileDamagedError(this.path, 'it is not JSON', { cause: error });
    }
    const record = this.#parse(value);
    if (record === null) throw new StateFileDamagedError(this.path, 'fields are missing or wrong');
    return record;
  }

  /** Like `load`, but returns the result of `ifDamaged` if the file is damaged. */
  loadOr(ifDamaged: (error: StateFileDamagedError) => T | null): Promise<T | null> {
    return this.load().catch((error: unknown) => {
      if (error instanceof StateFileDamagedError) return ifDamaged(error);
      throw error;
    });
  }

  /** Replaces the record atomically, or in place if the disk is full. Calls are serialized. */
  save(record: T): Promise<void> {
    return this.#writes.run(() => this.#write(`${JSON.stringify(record)}\n`));
  }

  /** Retries the last `save` if it has failed. */
  catchUp(): Promise<void> {
    return this.#writes.catchUp();
  }

  async #write(text: string): Promise<void> {
    try {
      await writeFileAtomically(this.path, text, 0o600);
    } catch (error) {
      const isWritten =
        isDiskFullError(error) && (await overwriteJsonInPlace(this.path, text).catch(() => false));
      if (!isWritten) throw error;
    }
  }
}

/** Returns a state file with one JSON object, which counts as damaged if `read` rejects it. */
export function recordFile<T>(path: string, read: (f: JsonFields) => T): StateFile<T> {
  return new StateFile(path, (value) => {
    const parsed = parseRecord(JSON.stringify(value), read);
    return parsed.type === 'parsed' ? parsed.record : null;
  });
}

/** Runs writes one at a time. If the latest one has failed, `catchUp` can retry it. */
export class RetryableWriteQueue {
  #failed: (() => Promise<void>) | null = null;
  readonly #mutex = new Mutex();

  run(write: () => Promise<void>): Promise<void> {
    return this.#enqueue(() => write);
  }

  /** Retries the last write if it has failed. */
  catchUp(): Promise<void> {
    return this.#enqueue(() => this.#failed);
  }

  #enqueue(next: () => (() => Promise<void>) | null): Promise<void> {
    return this.#mutex.run(async () => {
      this.#failed = next();
      await this.#failed?.();
      this.#failed = null;
    });
  }
}
