import { Worker } from 'node:worker_threads';
import type { MessagePort } from 'node:worker_threads';
import { Mutex } from '@muster/core/runtime/concurrency';
import { createDiskOperations } from './operations.ts';
import type { DiskOperations } from './operations.ts';

/** One call reads or writes at most this much, so that concurrent transfers share the thread. */
export const diskBatchLimits = { bytes: 512 * 1024, files: 64 } as const;

const idleMs = 5_000;

interface Call {
  readonly id: number;
  readonly name: string;
  readonly args: readonly unknown[];
}

interface Answer<T> {
  readonly id: number;
  readonly value: T;
  readonly failure?: { readonly message: string; readonly code: unknown };
}

type Result<K extends keyof DiskOperations> = Awaited<ReturnType<DiskOperations[K]>>;

/**
 * Runs `createDiskOperations` in a worker thread. Synchronous calls cost a third of what promises
 * do, and there they do not delay the event loop. The thread exists only while there is work.
 */
export class DiskIoThread {
  readonly #calls = new Map<number, (answer: Answer<never> | Error) => void>();
  #worker: Worker | null = null;
  #buffer: Uint8Array | null = null;
  readonly #bufferLock = new Mutex();
  #idleTimer: NodeJS.Timeout | undefined;
  #lastId = 0;

  run<K extends keyof DiskOperations>(
    name: K,
    ...args: Parameters<DiskOperations[K]>
  ): Promise<Result<K>> {
    return new Promise((resolve, reject) => {
      const worker = (this.#worker ??= this.#start());
      const id = (this.#lastId += 1);
      worker.postMessage({ id, name, args } satisfies Call);
      worker.ref();
      this.#calls.set(id, (answer) => {
        if (!('id' in answer)) reject(answer);
        else if (answer.failure === undefined) resolve(answer.value);
        else reject(Object.assign(new Error(answer.failure.message), answer.failure));
      });
    });
  }

  /** Lends out the buffer of `read` and `write`. Both threads share it, which avoids garbage. */
  withBuffer<T>(use: (buffer: Uint8Array) => Promise<T>): Promise<T> {
    return this.#bufferLock.run(() => use(this.#sharedBuffer()));
  }

  /** Ends the thread. Calls that it has not answered fail. */
  async stop(): Promise<void> {
    const worker = this.#worker;
    this.#forget(worker, new Error('the store of files is closed'));
    await worker?.terminate();
  }

  #sharedBuffer(): Uint8Array {
    return (this.#buffer ??= new Uint8Array(new SharedArrayBuffer(diskBatchLimits.bytes)));
  }

  #start(): Worker {
    const source = `const { parentPort, workerData } = require('node:worker_threads');
      (${String(serve)})(parentPort, (${String(createDiskOperations)})(require('node:fs'), workerData));`;
    const worker = new Worker(source, {
      eval: true,
      workerData: this.#sharedBuffer(),
      resourceLimits: { maxYoungGenerationSizeMb: 4 },
    });
    this.#idleTimer = setTimeout(() => {
      if (this.#calls.size === 0) void this.stop();
    }, idleMs).unref();
    worker.on('message', (answer: Answer<never>) => {
      if (worker !== this.#worker) return;
      this.#calls.get(answer.id)?.(answer);
      this.#calls.delete(answer.id);
      if (this.#calls.size > 0) return;
      worker.unref();
      this.#idleTimer?.refresh();
    });
    worker.on('error', (error: Error) => this.#forget(worker, error));
    worker.on('exit', () => this.#forget(worker, new Error('the thread of the store has ended')));
    return worker;
  }

  #forget(worker: Worker | null, reason: Error): void {
    if (worker !== this.#worker) return;
    this.#worker = null;
    clearTimeout(this.#idleTimer);
    for (const settle of this.#calls.values()) settle(reason);
    this.#calls.clear();
  }
}

/** Runs in the worker from its source text, so it may use only its arguments and globals. */
function serve(port: MessagePort, work: Record<string, (...args: unknown[]) => unknown>): void {
  port.on('message', ({ id, name, args }: Call) => {
    new Promise((resolve) => resolve(work[name]?.(...args))).then(
      (value) => port.postMessage({ id, value }),
      ({ message, code }: NodeJS.ErrnoException) =>
        port.postMessage({ id, failure: { message, code } }),
    );
  });
}

/** Splits a list into batches that the worker thread handles quickly and that are cheap to copy. */
export function* splitDiskBatches<T>(items: readonly T[], size = 1_000): Generator<readonly T[]> {
  for (let at = 0; at < items.length; at += size) yield items.slice(at, at + size);
}
