import type { ClusterView } from '@muster/core/interfaces/cluster-view';
import type { Clock } from '@muster/core/runtime/clock';
import { linkSignals } from '@muster/core/runtime/signals';

/** Resolves when `isDone` holds, which is checked at each change, or after `timeoutMs` or an abort. */
export async function waitForView(
  view: Pick<ClusterView, 'onChange'>,
  isDone: () => boolean,
  timeoutMs: number,
  { clock, signal }: { readonly clock: Clock; readonly signal: AbortSignal },
): Promise<void> {
  const done = new AbortController();
  using over = linkSignals([done.signal, signal]);
  const check = (): void => {
    if (isDone()) done.abort();
  };
  const unsubscribe = view.onChange(check);
  check();
  await clock.sleep(timeoutMs, over.signal);
  unsubscribe();
}
