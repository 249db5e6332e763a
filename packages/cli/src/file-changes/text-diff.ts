import { isUtf8 } from 'node:buffer';
import { structuredPatch } from 'diff';

/** The time of a diff grows with the product of a file's lines and of these changed lines. */
const maxEditLength = 500;
const timeout = 500;

/**
 * Returns the lines of a unified diff without context. Each part begins with `@@ line N`.
 * null: either content is no text, or they have too little in common.
 */
export function textDiff(before: Buffer, after: Buffer): string[] | null {
  if (![before, after].every((bytes) => isUtf8(bytes) && !bytes.includes(0))) return null;
  const options = { context: 0, maxEditLength, timeout };
  const patch = structuredPatch('', '', before.toString(), after.toString(), '', '', options);
  return patch?.hunks.flatMap(({ newStart, lines }) => [`@@ line ${newStart}`, ...lines]) ?? null;
}
