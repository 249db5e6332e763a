import { shortList } from '@muster/core/text/first-few';
import { defeatedSettings } from '@muster/core/options/overrides';
import { tryParseUnitFile } from '@muster/core/unit-file/parser';
import type { UnitFile } from '@muster/core/unit-file/parser';
import type { UnitFileReader } from '../decide/unit-task.ts';
import type { Provider } from './provider.ts';

export interface HostDropInOptions {
  readonly registry: UnitFileReader;
  /** Returns the host's drop-ins for a unit. Without it, updates are not checked against them. */
  readonly hostDropIns?: ((unit: string) => { path: string; file: UnitFile }[]) | undefined;
}

/** Refuses an update that would not take effect, because a drop-in of the host wins. */
export function hostDropInProvider({ registry, hostDropIns }: HostDropInOptions): Provider {
  return {
    mayBeNeeded: () => false,
    need: () => null,
    needForUpdate: (unit, before, text) => {
      if (hostDropIns === undefined || hostDropIns(unit).length === 0) return null;
      return async () => {
        const old = tryParseUnitFile((await registry.unitFiles([before])).get(before));
        const next = tryParseUnitFile(text);
        if (old === null || next === null) return;
        const defeats = hostDropIns(unit).flatMap(({ path, file }) => {
          const settings = defeatedSettings(old, next, file);
          return settings.length === 0 ? [] : `${path} overrides ${shortList(settings)}`;
        });
        if (defeats.length === 0) return;
        throw new Error(
          `the change would have no effect, because ${defeats.join(' and ')} on this machine: remove that there`,
        );
      };
    },
  };
}
