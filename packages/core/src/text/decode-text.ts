import { getBOMEncoding } from '@exodus/bytes/encoding-lite.js';
import { TextEncodingError, tryOrNull } from '../runtime/errors.ts';

/**
 * Decodes a text file that a person has written. It can be UTF-8, or UTF-16 with a byte-order mark,
 * which Notepad and PowerShell write. The mark is removed.
 *
 * Other encodings are refused. They have no mark, and a wrong guess would change the text
 * unnoticed. UTF-16 without a mark can be valid UTF-8, but then it has NUL bytes.
 * @throws {TextEncodingError}
 */
export function decodeText(bytes: Uint8Array): string {
  const text = tryOrNull(() => decode(bytes, { fatal: true }));
  if (text !== null && !text.includes('\0')) return text;
  const [readable = ''] = decodeLeniently(bytes).split(/[\0\uFFFD]/, 1);
  const line = readable.split('\n').length;
  throw new TextEncodingError(line, 'it is not text in UTF-8: save the file in that encoding');
}

/**
 * Like `decodeText`, but replaces invalid bytes by U+FFFD. Use it for formats in which such bytes
 * can only be in comments.
 */
export function decodeLeniently(bytes: Uint8Array): string {
  return decode(bytes, { fatal: false });
}

/** The library's own decoders would add the tables of all code pages to each start of musterctl. */
function decode(bytes: Uint8Array, options: { fatal: boolean }): string {
  return new TextDecoder(getBOMEncoding(bytes) ?? 'utf-8', options).decode(bytes);
}
