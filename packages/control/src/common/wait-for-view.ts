import { linkSignals } from '@muster/core';
import type { Clock, ClusterView } from '@muster/core';

/** Resolves when `isDone` holds, which is checked at each change, or after `timeoutMs` or an abort. */
export async function waitForView(
  view: Pick<ClusterView, 'onChange'>,
  isDone: () => boolean,
  timeoutMs: number,
  { clock, signal }: { readonly clock: Clock; readonly signal: AbortSignal },
): Promise<void> {
  const done = new AbortController();
  const over = linkSignals([done.signal, signal]);
  const check = (): void => {
    if (isDone()) done.abort();
  };
  const unsubscribe = view.onChange(check);
  check();
  await clock.sleep(timeoutMs, over.signal);
  unsubscribe();
  over.unlink();
}
