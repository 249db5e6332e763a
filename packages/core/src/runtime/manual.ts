/** Returns the name of a page for `musterctl help`, such as `guides/git` for docs/guides/git.md. */
export function manualTopic(page: string): string {
  return page.replace(/^docs\/|generated\/|\.md$/g, '').toLowerCase();
}

/**
 * Returns the command that shows a page of the manual, for messages.
 * @param withPath - adds the page's file. A message of musterd needs that, because it may be read
 *   with musterctl 0.7.0, which lacks the pages that were added since.
 */
export function manualPage(page: `docs/${string}.md`, { withPath = false } = {}): string {
  const command = `"musterctl help ${manualTopic(page)}"`;
  return withPath ? `${command}, or /usr/share/doc/muster/${page} on a machine` : command;
}
