import { isUtf8 } from 'node:buffer';
import { structuredPatch } from 'diff';

/** Limits the changed lines, because diff time grows with file length times changed lines. */
const maxEditLength = 500;
const timeout = 500;

/**
 * Returns the lines of a unified diff without context. Each hunk begins with `@@ line N`. Returns
 * null if either content is binary, or if they have too little in common.
 */
export function textDiff(before: Buffer, after: Buffer): string[] | null {
  if (![before, after].every((bytes) => isUtf8(bytes) && !bytes.includes(0))) return null;
  const options = { context: 0, maxEditLength, timeout };
  const patch = structuredPatch('', '', before.toString(), after.toString(), '', '', options);
  return patch?.hunks.flatMap(({ newStart, lines }) => [`@@ line ${newStart}`, ...lines]) ?? null;
}
