import { messageOf } from '@muster/core/runtime/errors';

/** Turns an error or a program's output into one printable line of at most `maxLength` characters. */
export function toShortLine(words: unknown, maxLength = 200): string {
  const text = messageOf(words);
  return text
    .slice(0, maxLength)
    .replaceAll(/[\p{C}\s]+/gu, ' ')
    .trim();
}
