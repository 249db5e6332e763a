/**
 * musterctl adds this section to the stored text, with one line `Tree=` for each source. So other
 * files give another text, and plans, rollouts and undo need to know nothing about them.
 */
export const filesSection = 'X-Files';

/** A quick test that saves parsing a normalised text. */
export function mayHaveTrees(text: string): boolean {
  return text.includes(`[${filesSection}]\n`);
}
