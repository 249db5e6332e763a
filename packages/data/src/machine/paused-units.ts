import { statSync } from 'node:fs';
import { dataScriptDirectory } from '@muster/core/data/backup-job';
import type { Prober } from '@muster/core/interfaces/prober';
import type { Clock } from '@muster/core/runtime/clock';
import { tryOrNull } from '@muster/core/runtime/errors';

/** The limit in pause.sh, and a second in which the unit catches up. */
const pauseMs = 4000 + 1000;

/** Returns when a backup has last paused the unit, in ms since the epoch. */
function lastPauseOf(unit: string): number | null {
  return tryOrNull(() => statSync(`${dataScriptDirectory}/${unit}.paused`).mtimeMs);
}

/** Wraps a prober, so that a probe does not count if it fails while a backup pauses its unit. */
export function pauseAwareProber(
  prober: Prober,
  clock: Pick<Clock, 'now'>,
  pausedAt = lastPauseOf,
): Prober {
  return {
    async probe(request, signal) {
      const began = clock.now();
      const result = await prober.probe(request, signal);
      const at = result.type === 'failed' ? pausedAt(request.unit) : null;
      const wasPaused = at !== null && at <= clock.now() && began < at + pauseMs;
      return wasPaused ? { type: 'void', reason: 'a backup has paused the unit' } : result;
    },
  };
}
