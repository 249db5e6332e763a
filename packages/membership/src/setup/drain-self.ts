import { setTimeout as sleep } from 'node:timers/promises';
import { isRestorePending } from '@muster/core/recovery/restore';
import { keptCopies } from '@muster/core/status/kept-copies';
import { firstFewSentences, shortList } from '@muster/core/text/first-few';
import type { EtcdConnection } from './connection.ts';
import { localApiClient } from './services.ts';
import { SetupError, waitFor } from './setup.ts';
import type { Setup } from './setup.ts';

const noteEveryMs = 10_000;
const stickyHint = 'A stateful unit then waits for its data: see musterctl status.';

/**
 * Asks the leader through etcd to drain this machine, as a worker may not use the API, and waits.
 * @throws {SetupError} if movable units have not moved, or if a restore keeps units here
 */
export async function drainSelf(
  setup: Setup,
  { roster, registry }: EtcdConnection,
  { limitMs, isForced }: { readonly limitMs: number; readonly isForced: boolean },
): Promise<void> {
  const { facts, clock, step, note } = setup;
  const client = localApiClient(setup);
  const snapshot = (await registry.units.cluster()).snapshot();
  // Refuse while units are kept after a restore: they cannot move, and their files may be unique.
  const kept = keptCopies(snapshot).filter(({ machine }) => machine === facts.id);
  if (kept.length > 0 && !isForced) {
    const names = shortList(kept.map(({ unit }) => unit));
    throw new SetupError(
      `this machine keeps units since a restore (${names}): start them from the files of "musterctl accept --save DIR", or give them up with "musterctl accept --replace"`,
    );
  }
  if ((await client.drainStatus(facts.id)).units.length === 0) return;
  if (isRestorePending(snapshot.restore))
    throw new SetupError('after a restore, no unit moves before "musterctl accept"');
  await roster.beginDeparture(facts.id, 'drain');
  const wait = { what: 'the leader to begin the drain', hint: 'see musterctl status' };
  await waitFor(setup, wait, async () => {
    if ((await roster.read()).departures.has(facts.id)) return false;
    return (await client.drainStatus(facts.id)).task !== null;
  });
  const began = clock.monotonic();
  for (let notes = 1; ; await sleep(300)) {
    const { task, state, units, moved, of, why } = await client.drainStatus(facts.id);
    if (task === null) throw new SetupError('the drain of this machine was ended by uncordon');
    if (state === 'drained') {
      const lines = (which: typeof units): readonly string[] =>
        firstFewSentences(which, ({ unit, reason }) => `${unit}: ${reason ?? ''}`);
      const held = units.filter(({ type }) => type === 'held' || type === 'failed');
      if (held.length > 0)
        throw new SetupError(`not every unit could move (${lines(held).join('; ')})`);
      if (units.length > 0) note('These units cannot move, and are stopped here:');
      for (const line of lines(units)) note(`  ${line}`);
      const sticky = (await client.pins()).filter(({ machine }) => machine === facts.id);
      if (sticky.some((pin) => units.some(({ unit }) => unit === pin.unit))) note(stickyHint);
      return;
    }
    const text = `${moved} of ${of} units have moved${why === null ? '' : `, waiting for ${why}`}`;
    const waitedMs = clock.monotonic() - began;
    if (waitedMs > limitMs) throw new SetupError(`only ${text}`);
    step(text);
    if (waitedMs < notes * noteEveryMs) continue;
    note(text);
    notes += 1;
  }
}
