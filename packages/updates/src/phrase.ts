import { messageOf } from '@muster/core';
const maxLength = 200;

/** Makes one short line of an error, or of the words of another program. */
export function phrase(words: unknown): string {
  const text = messageOf(words);
  return text
    .slice(0, maxLength)
    .replaceAll(/[\p{C}\s]+/gu, ' ')
    .trim();
}
