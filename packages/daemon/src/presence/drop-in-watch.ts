import { isDeepStrictEqual } from 'node:util';
import type { OverridingDropIn } from '@muster/core/model/machine';
import { tryOrNull } from '@muster/core/runtime/errors';
import type { Clock } from '@muster/core/runtime/clock';
import { runPeriodically } from '@muster/core/runtime/periodic';
import { findOverridingDropIns } from '@muster/systemd/files/host-drop-ins';

interface DropInWatchOptions {
  readonly clock: Clock;
  readonly units: () => readonly string[];
  readonly onChange: (dropIns: readonly OverridingDropIn[] | undefined) => void;
}

const everyMs = 10_000;
/** This limit keeps the machine's record small. */
const maxDropIns = 20;

/** Reports the host's drop-ins that override units. Ends with the signal and never rejects. */
export async function watchHostDropIns(
  { clock, units, onChange }: DropInWatchOptions,
  signal: AbortSignal,
): Promise<void> {
  let reported: readonly OverridingDropIn[] = [];
  await runPeriodically({ clock, everyMs, signal }, async () => {
    const found = tryOrNull(() => findOverridingDropIns(units()).slice(0, maxDropIns));
    if (found === null || isDeepStrictEqual(found, reported)) return;
    onChange(found.length === 0 ? undefined : found);
    reported = found;
  });
}
