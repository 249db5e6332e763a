import type { Machine } from '@muster/core/model/machine';
import { bundlesWithoutOtherCopy } from './evaluate-leave.ts';
import type { BundleRecords } from './evaluate-leave.ts';
import { SetupError } from './setup.ts';
import type { Setup } from './setup.ts';

type Records = BundleRecords & {
  readonly machines: ReadonlyMap<string, Pick<Machine, 'lacksRoomForTrees'>>;
};

const noteEveryMs = 10_000;
const pollMs = 300;

/**
 * Waits until the replicas have fetched the bundles that would be lost with this machine. They
 * fetch them automatically, as long as this musterd runs.
 * @throws {SetupError} after `limitMs`, or if no replica is there to take them
 */
export async function handOverBundles(
  { facts, clock, step, note }: Pick<Setup, 'clock' | 'step' | 'note'> & { facts: { id: string } },
  view: { snapshot(): Records },
  { limitMs, onDisk }: { readonly limitMs: number; readonly onDisk: readonly string[] },
): Promise<void> {
  const began = clock.monotonic();
  const never = new AbortController().signal;
  // Include the bundles on disk: a musterd that has just started or stopped lists none in etcd.
  const seen = new Set(onDisk);
  for (let notes = 1; ; await clock.sleep(pollMs, never)) {
    const snapshot = view.snapshot();
    for (const digest of snapshot.bundleCopies.get(facts.id)?.keys() ?? []) seen.add(digest);
    const count = bundlesWithoutOtherCopy(snapshot, facts.id, seen).length;
    if (count === 0) return;
    const bundles = count === 1 ? '1 upload' : `${count} uploads`;
    const waitedMs = clock.monotonic() - began;
    const isNoteDue = waitedMs >= notes * noteEveryMs;
    const problem = `no other machine has a replica of ${bundles}`;
    // Give the leader until the first progress note to replace a missing replica.
    if (isNoteDue && !hasTaker(snapshot, facts.id))
      throw new SetupError(`${problem}, and none is present that has room; see musterctl files`);
    if (waitedMs > limitMs) throw new SetupError(problem);
    const text = `waiting until another machine has a replica of ${bundles}`;
    step(text);
    if (!isNoteDue) continue;
    note(text);
    notes += 1;
  }
}

function hasTaker({ bundleReplicas, machines }: Records, leaving: string): boolean {
  return (bundleReplicas?.machines ?? []).some(
    (id) => id !== leaving && machines.has(id) && machines.get(id)?.lacksRoomForTrees !== true,
  );
}
