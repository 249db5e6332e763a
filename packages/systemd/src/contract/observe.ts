import { createHash } from 'node:crypto';
import type { JobEnd, LoadedUnit, Systemd } from '@muster/core/interfaces/systemd';
import { eventually } from '../testing/fixture.ts';

export const sha1 = (text: string): string => createHash('sha1').update(text).digest('hex');

/** Returns functions that wait for events of a unit. */
export function observe(systemd: Systemd) {
  const ends: JobEnd[] = [];
  systemd.onJobEnd((end) => ends.push(end));
  let last: unknown = null;
  const find = async (name: string): Promise<LoadedUnit | undefined> =>
    (await systemd.listUnits()).find((unit) => unit.name === name);
  return {
    ends,
    write: async (name: string, text: string): Promise<void> => {
      const result = await systemd.writeFile(name, { hash: sha1(text), text });
      if (result.type === 'refused') throw new Error(result.reason);
    },
    endOf: (unit: string, type: JobEnd['type']): Promise<string> =>
      eventually(
        () => {
          const at = ends.findIndex((end) => end.unit === unit && end.type === type);
          return at < 0 ? null : (ends.splice(at, 1)[0]?.result ?? null);
        },
        () => ({ unit, type, ends }),
      ),
    /** Waits for a state such as `active/running`, or one of `a|b`. `unloaded`: systemd has unloaded the unit. */
    becomes: (name: string, state: string): Promise<string> =>
      eventually(
        async () => {
          const unit = await find(name);
          last = unit === undefined ? 'unloaded' : `${unit.activeState}/${unit.subState}`;
          return state.split('|').includes(String(last)) ? state : null;
        },
        () => ({ name, wanted: state, last }),
      ),
    find,
  };
}
