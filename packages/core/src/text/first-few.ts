const maxSentences = 20;

/** Returns a sentence for each of the first 20 items, and one that counts the rest. */
export function firstFewSentences<T>(items: readonly T[], sentence: (item: T) => string): string[] {
  const said = items.slice(0, maxSentences).map(sentence);
  const left = items.length - said.length;
  return left === 0 ? said : [...said, `the same of ${left} more`];
}

/** Joins names with commas, and abbreviates a long list as `a, b, c and 24 more`. */
export function shortList(names: readonly string[], shown = 3): string {
  if (names.length <= shown + 1) return names.join(', ');
  return `${names.slice(0, shown).join(', ')} and ${names.length - shown} more`;
}
