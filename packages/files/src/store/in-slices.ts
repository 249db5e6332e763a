import { setImmediate } from 'node:timers/promises';

const itemsPerSlice = 2048;

/**
 * Lets the event loop run between slices of the items. One pass over the files of the largest bundle
 * takes up to a second, and the leader's lease lasts only three.
 */
export async function forEachInSlices<T>(
  items: readonly T[],
  visit: (item: T) => void,
): Promise<void> {
  for (let at = 0; at < items.length; at += itemsPerSlice) {
    if (at > 0) await setImmediate();
    for (const item of items.slice(at, at + itemsPerSlice)) visit(item);
  }
}
