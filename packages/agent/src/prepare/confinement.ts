import { InvalidInputError } from '@muster/core';
import { checkMarkedText, readMark } from '@muster/core/confinement';
import type { Provider } from './provider.ts';

/** Returns a sentence if a confined unit would get something that belongs to the host, or null. */
export type HostClash = (project: string, unit: string, text: string) => Promise<string | null>;

/** Returns why a confined unit must not run on this machine, or null. It does not need etcd. */
export async function confinedProblem(
  unit: string,
  text: string,
  hostClash: HostClash | undefined,
): Promise<string | null> {
  const [refusal] = checkMarkedText(unit, text);
  if (refusal !== undefined) return refusal.message;
  return hostClash?.(readMark(text)?.project ?? '', unit, text) ?? null;
}

/** Checks a confined unit again, because an older API stores any text, with or without a mark. */
export function confinementProvider(hostClash: HostClash | undefined): Provider {
  return {
    mayBeNeeded: (text) => readMark(text) !== null,
    need:
      ({ unit }, { text }) =>
      async () => {
        const problem = await confinedProblem(unit, text, hostClash);
        if (problem !== null) throw new InvalidInputError(problem);
      },
  };
}
