interface LinkedSignal extends Disposable {
  readonly signal: AbortSignal;
  /** Removes the listeners from the linked signals, as `using` does. Call it when done with `signal`. */
  readonly unlink: () => void;
}

/**
 * Returns a signal that aborts with the first of `signals`, and with its reason. Use it in place of
 * AbortSignal.any, whose result stays in memory as long as it has a listener and a source lives on.
 */
export function linkSignals(signals: readonly (AbortSignal | undefined)[]): LinkedSignal {
  const controller = new AbortController();
  const unlink = (): void => {
    for (const signal of signals) signal?.removeEventListener('abort', abortIfDue);
  };
  const abortIfDue = (): void => {
    const aborted = signals.find((signal) => signal?.aborted);
    if (aborted === undefined) return;
    unlink();
    controller.abort(aborted.reason);
  };
  for (const signal of signals) signal?.addEventListener('abort', abortIfDue);
  abortIfDue();
  return { signal: controller.signal, unlink, [Symbol.dispose]: unlink };
}

/** Resolves when the signal aborts. Its listener stays until then, so do not call it in a loop. */
export function untilAborted(signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    signal.addEventListener('abort', () => resolve(), { once: true });
    if (signal.aborted) resolve();
  });
}

/** Rejects with the signal's reason as soon as it aborts. The work itself is not canceled. */
export function abortable<T>(work: Promise<T>, signal: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    const abort = (): void => reject(signal.reason);
    if (signal.aborted) abort();
    signal.addEventListener('abort', abort);
    work.finally(() => signal.removeEventListener('abort', abort)).then(resolve, reject);
  });
}
