import { ConflictError } from '@muster/core';
import type { AccessRegistry, Holder } from '@muster/core';
import { retryOnConflict } from '../http/retry.ts';

/** Many programs may log in under one name at once, and one of them wins each round. */
const maxAttempts = 20;

/**
 * Changes a holder's record, and starts over if another request was faster.
 * @param change - returns its argument if there is nothing to write
 */
export async function updateHolder<Result extends Holder | null>(
  registry: AccessRegistry,
  name: string,
  change: (before: Holder | null) => Promise<Result>,
): Promise<Result> {
  const result = await retryOnConflict(async () => {
    const before = await registry.holder(name);
    const after = await change(before);
    const isDone = after === null || after === before || (await registry.writeHolder(after));
    return isDone ? { after } : null;
  }, maxAttempts);
  if (result !== null) return result.after;
  throw new ConflictError(`the certificates of ${name} are being changed by others, try again`);
}
