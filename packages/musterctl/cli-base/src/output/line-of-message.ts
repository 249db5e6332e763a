import { firstWordOnly, hideUrlSecrets } from '@muster/core/text/hide-credentials';
import type { UnitOption } from '@muster/core/unit-file/parser';

type Located = UnitOption & { readonly line: number };

/**
 * Finds the line that a message is about: the line that the message begins with, the first option
 * that it names, or else the first line of a section that it names. If the message has a word
 * after `=`, an option with that word in its value is preferred.
 */
export function findLineOfMessage(message: string, options: readonly Located[]): number | null {
  // Prefer the longest quoted value, because a drop-in's value may extend an earlier one.
  const quoted = options
    .filter(({ name, value }) =>
      [value, firstWordOnly(value), hideUrlSecrets(value)].some((each) =>
        message.startsWith(`${name}=${each} `),
      ),
    )
    .sort((a, b) => a.value.length - b.value.length)
    .at(-1);
  if (quoted !== undefined) return quoted.line;
  const sections = [...message.matchAll(/\[([^\]]+)\]/g)].map(([, name]) => name);
  for (const [, word, value] of message.matchAll(/([A-Za-z][A-Za-z0-9-]*)(?:=([^\s",]+))?/g)) {
    const sameName = options.filter((option) => option.name === word);
    const sameValue = sameName.filter(
      (option) => value !== undefined && option.value.split(/[\s",]+/).includes(value),
    );
    const matching = sameValue.length > 0 ? sameValue : sameName;
    const found =
      matching.find(({ section }) => sections.includes(section)) ??
      matching.find(({ section }) => section === 'X-Fleet') ??
      matching[0];
    if (found !== undefined) return found.line;
  }
  return options.find(({ section }) => sections.includes(section))?.line ?? null;
}
