import { firstFewSentences } from '@muster/core/text/first-few';

/**
 * A finding that a change would lose data, expose something, or silently not take effect. It refuses
 * the change whether or not anybody reads the output, so it has to say how to consent in the file.
 */
export interface Harm {
  readonly unit: string;
  /** The sentence describes the harm, and says how to avoid it. */
  readonly message: string;
  /** The line with which the file accepts it. Null if only the remedy makes sense. */
  readonly consent: string | null;
  /** Where the consent belongs, unless that is `[X-Fleet]`. */
  readonly place?: string;
  /** The same has been deployed before. It then only warns, so that it blocks no urgent fix. */
  readonly isDeployed?: boolean;
}

export function describeHarm({ message, consent, place = '[X-Fleet]' }: Harm): string {
  return consent === null ? message : `${message}. To accept that, add ${consent} to ${place}`;
}

export function harmRefusals(harms: readonly Harm[]): string[] {
  return firstFewSentences(
    harms.filter(({ isDeployed }) => isDeployed !== true),
    (harm) => `${harm.unit}: ${describeHarm(harm)}`,
  );
}
