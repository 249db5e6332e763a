import type { CommitResult } from '@muster/core';
import type { WriteOutcome } from '../records/conditional-writes.ts';

export function toResult({ type }: WriteOutcome): CommitResult {
  return ({ written: 'committed', conflict: 'conflict', fenced: 'not-leader' } as const)[type];
}
