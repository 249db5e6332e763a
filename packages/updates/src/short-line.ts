import { messageOf } from '@muster/core';
const maxLength = 200;

/** Turns an error or a program's output into one printable line of at most 200 characters. */
export function toShortLine(words: unknown): string {
  const text = messageOf(words);
  return text
    .slice(0, maxLength)
    .replaceAll(/[\p{C}\s]+/gu, ' ')
    .trim();
}
