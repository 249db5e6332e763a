// Each command of musterctl loads this file, so it imports nothing.

/**
 * musterctl adds this section to the stored text, with one `Tree=` line for each source. Changed
 * files thus change the text, so plans, rollouts and undo need no special handling for them.
 */
export const xFilesSectionName = 'X-Files';

/** Whether a normalised unit file may name bundles. This quick test avoids parsing it. */
export function mayHaveBundles(text: string): boolean {
  return text.includes(`[${xFilesSectionName}]\n`);
}
