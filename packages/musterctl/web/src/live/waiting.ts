import { realTimer } from '@muster/core/runtime/timeout';

/** Resolves after the time, or at once when the signal aborts. */
export function sleep(ms: number, signal = new AbortController().signal): Promise<void> {
  return realTimer.sleep(ms, signal);
}

/**
 * Runs `work` whenever the tab becomes visible, and aborts it when the tab is hidden. A browser has
 * six connections to a host for all its tabs, so hidden ones must not keep streams open.
 * @returns a function that ends this
 */
export function whileTabVisible(work: (signal: AbortSignal) => Promise<void>): () => void {
  let running = new AbortController();
  const restart = (): void => {
    running.abort();
    running = new AbortController();
    if (!document.hidden) void work(running.signal);
  };
  document.addEventListener('visibilitychange', restart);
  restart();
  return () => {
    document.removeEventListener('visibilitychange', restart);
    running.abort();
  };
}
