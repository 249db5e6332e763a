import type { Systemd } from '@muster/core/interfaces/systemd';
import { awaitedMountsOf, awaitedMountsSection } from '@muster/core/options/dependencies';
import type { Clock } from '@muster/core/runtime/clock';
import { parseUnitFile } from '@muster/core/unit-file/parser';
import type { Provider } from './provider.ts';

export interface MountWaitOptions {
  readonly clock: Clock;
  readonly systemd: Pick<Systemd, 'files' | 'findUnits'>;
}

/** A mount follows its service, so the leader assigns it a moment later. */
const arrivalTimeoutMs = 30_000;
const pollMs = 200;

/** Holds a unit back until systemd has the mount units of its project that it requires. */
export function mountProvider({ clock, systemd }: MountWaitOptions): Provider {
  const isThere = async (mount: string): Promise<boolean> => {
    if ((await systemd.files()).has(mount)) return true;
    const [ofHost] = await systemd.findUnits([mount]);
    return ofHost?.loadState === 'loaded';
  };
  return {
    mayBeNeeded: (text) => text.includes(`[${awaitedMountsSection}]\n`),
    need: (_task, { text, assignment }) => {
      // A successor starts nothing, and its mount moves only after it has been prepared.
      if (assignment?.role === 'successor') return null;
      return async ({ signal }) => {
        const deadline = clock.monotonic() + arrivalTimeoutMs;
        for (const mount of awaitedMountsOf(parseUnitFile(text))) {
          while (!signal.aborted && !(await isThere(mount))) {
            if (clock.monotonic() > deadline)
              throw new Error(`it requires ${mount}, which is not on this machine`);
            await clock.sleep(pollMs, signal);
          }
        }
      };
    },
  };
}
