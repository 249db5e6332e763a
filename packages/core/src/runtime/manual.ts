/**
 * Says where a page of the manual is, for messages. The text is the same however muster was
 * installed, because a message of musterd is often read on another computer.
 */
export function manualPage(page: `docs/${string}.md`): string {
  return `${page} in /usr/share/doc/muster, or in muster's npm package or source`;
}
