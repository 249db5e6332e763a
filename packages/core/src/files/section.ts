/**
 * musterctl adds this section to the stored text, with one `Tree=` line for each source. Changed
 * files thus change the text, so plans, rollouts and undo need no special handling for them.
 */
export const filesSection = 'X-Files';

/** Whether a normalised unit file may name trees. This quick test avoids parsing it. */
export function mayHaveTrees(text: string): boolean {
  return text.includes(`[${filesSection}]\n`);
}
