import { MusterError } from '@muster/core';
import type { ClusterSnapshot, ClusterView } from '@muster/core';

type View = Pick<ClusterView, 'snapshot' | 'onChange'>;

/** Resolves when a snapshot satisfies `fits`, or when the signal aborts. There is no timeout. */
export function untilSnapshot(
  view: View,
  fits: (snapshot: ClusterSnapshot) => boolean,
  signal: AbortSignal,
): Promise<void> {
  return new Promise((resolve) => {
    const look = (): void => {
      const snapshot = readableSnapshot(view);
      if (!signal.aborted && (snapshot === null || !fits(snapshot))) return;
      unsubscribe();
      signal.removeEventListener('abort', look);
      resolve();
    };
    const unsubscribe = view.onChange(look);
    signal.addEventListener('abort', look);
    look();
  });
}

/** Returns the snapshot, or null while the view is unreadable. `onChange` fires on recovery. */
export function readableSnapshot(view: View): ClusterSnapshot | null {
  try {
    return view.snapshot();
  } catch (error) {
    if (error instanceof MusterError) return null;
    throw error;
  }
}
