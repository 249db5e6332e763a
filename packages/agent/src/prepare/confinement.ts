import { verifyConfinedText } from '@muster/core/confinement/confine-unit';
import { readConfinedMark } from '@muster/core/confinement/mark';
import { InvalidInputError } from '@muster/core/runtime/errors';
import type { Provider } from './provider.ts';

/** Returns a sentence if a confined unit would get something that belongs to the host, or null. */
export type ConfinedHostClashCheck = (
  project: string,
  unit: string,
  text: string,
) => Promise<string | null>;

/** Returns why a confined unit must not run on this machine, or null. It does not need etcd. */
export async function checkConfinedUnit(
  unit: string,
  text: string,
  hostClash: ConfinedHostClashCheck | undefined,
): Promise<string | null> {
  const [refusal] = verifyConfinedText(unit, text);
  if (refusal !== undefined) return refusal.message;
  return hostClash?.(readConfinedMark(text)?.project ?? '', unit, text) ?? null;
}

/** Checks a confined unit again, because its text may have been stored without the API's check. */
export function confinementCheckProvider(hostClash: ConfinedHostClashCheck | undefined): Provider {
  return {
    mayBeNeeded: (text) => readConfinedMark(text) !== null,
    need:
      ({ unit }, { text }) =>
      async () => {
        const problem = await checkConfinedUnit(unit, text, hostClash);
        if (problem !== null) throw new InvalidInputError(problem);
      },
  };
}
