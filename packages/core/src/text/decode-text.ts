import { TextEncodingError } from '../runtime/errors.ts';

/**
 * Decodes a text file that a person has written. It can be UTF-8, or UTF-16 with a byte-order mark,
 * which Notepad and PowerShell write. The mark is removed.
 *
 * Other encodings are refused. They have no mark, and a wrong guess would change the text
 * unnoticed.
 * @throws {TextEncodingError}
 */
export function decodeText(bytes: Uint8Array): string {
  if (isUnmarkedUtf16(bytes)) {
    const reason = 'it looks like UTF-16 without a byte-order mark: save the file as UTF-8';
    throw new TextEncodingError(1, reason);
  }
  const encoding = markedEncoding(bytes);
  const text = decodeStrictly(bytes, encoding);
  if (text === null) throw undecodable(bytes, encoding);
  const nul = text.indexOf('\0');
  if (nul !== -1) throw new TextEncodingError(lineAt(text, nul), 'it contains a NUL byte');
  return text;
}

/**
 * Like `decodeText`, but replaces invalid bytes by U+FFFD. Use it for formats in which such bytes
 * can only be in comments.
 */
export function decodeLeniently(bytes: Uint8Array): string {
  return new TextDecoder(markedEncoding(bytes)).decode(bytes);
}

type Encoding = 'utf-8' | 'utf-16le' | 'utf-16be';

function markedEncoding([first, second]: Uint8Array): Encoding {
  if (first === 0xff && second === 0xfe) return 'utf-16le';
  return first === 0xfe && second === 0xff ? 'utf-16be' : 'utf-8';
}

/** Detects UTF-16 without a byte-order mark, assuming that the first character is ASCII. */
function isUnmarkedUtf16({ length, 0: first, 1: second }: Uint8Array): boolean {
  return length > 2 && (first === 0) !== (second === 0);
}

/** Returns null if the bytes are not valid in this encoding. */
function decodeStrictly(bytes: Uint8Array, encoding: Encoding): string | null {
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch (error) {
    // `instanceof` would fail under jest, which runs tests in a realm with another TypeError.
    if ((error as { code?: unknown }).code === 'ERR_ENCODING_INVALID_ENCODED_DATA') return null;
    throw error;
  }
}

function undecodable(bytes: Uint8Array, encoding: Encoding): TextEncodingError {
  if (encoding !== 'utf-8') {
    const text = new TextDecoder(encoding).decode(bytes);
    const line = lineAt(text, Math.max(0, text.indexOf('\uFFFD')));
    const reason = 'it contains half a character of UTF-16: the file is damaged';
    return new TextEncodingError(line, reason);
  }
  let line = 1;
  for (let start = 0; start < bytes.length; line += 1) {
    const end = bytes.indexOf(0x0a, start);
    const part = bytes.subarray(start, end === -1 ? bytes.length : end);
    const wrong = decodeStrictly(part, 'utf-8') === null ? wrongByte(part) : null;
    if (wrong !== null) {
      const hex = wrong.toString(16).toUpperCase();
      const reason = `the byte 0x${hex} is not valid UTF-8, as in a file in Windows-1252 or another old code page: save the file as UTF-8`;
      return new TextEncodingError(line, reason);
    }
    start += part.length + 1;
  }
  return new TextEncodingError(1, 'it is not text in UTF-8');
}

/** Returns the first byte that is not part of a valid character. */
function wrongByte(line: Uint8Array): number | null {
  // The byte's index equals the encoded length of the valid text before it.
  const [valid = ''] = new TextDecoder('utf-8', { ignoreBOM: true }).decode(line).split('\uFFFD');
  return line[new TextEncoder().encode(valid).length] ?? null;
}

function lineAt(text: string, index: number): number {
  return text.slice(0, index).split('\n').length;
}
