import { decodeLeniently, decodeText } from './decode-text.ts';

const text = '[Unit]\nDescription=Café 栏 👨\n';

/** Encodes a text as UTF-16 with a byte-order mark. */
function utf16(content: string, { isBigEndian }: { isBigEndian: boolean }): Buffer {
  const bytes = Buffer.from(`\uFEFF${content}`, 'utf16le');
  return isBigEndian ? bytes.swap16() : bytes;
}

test.each<[string, Buffer]>([
  ['UTF-8', Buffer.from(text)],
  ['UTF-8 with a mark', Buffer.from(`\uFEFF${text}`)],
  ['UTF-16', utf16(text, { isBigEndian: false })],
  ['UTF-16, big endian', utf16(text, { isBigEndian: true })],
])('%s is decoded', (_, bytes) => {
  expect(decodeText(bytes)).toBe(text);
  expect(decodeLeniently(bytes)).toBe(text);
});

test('a replacement character that the file really has is text', () => {
  expect(decodeText(Buffer.from('a\uFFFD'))).toBe('a\uFFFD');
});

test.each<[string, Buffer, number]>([
  ['a code page', Buffer.from('[Unit]\n\nDescription=Café\n', 'latin1'), 3],
  ['one byte of a code page behind UTF-8', Buffer.from([...Buffer.from('a=é\nb=é'), 0xfc]), 2],
  ['a character cut at the end', Buffer.from('é').subarray(0, 1), 1],
  ['UTF-16 without a mark', Buffer.from(text, 'utf16le'), 1],
  ['ASCII in UTF-16 without a mark', Buffer.from('a=b\n', 'utf16le'), 1],
  ['a NUL byte', Buffer.from('ab\nc\0'), 2],
  ['UTF-16 that was cut', utf16('a\nb', { isBigEndian: false }).subarray(0, 7), 2],
])('%s is refused, with the line number', (_, bytes, line) => {
  expect(() => decodeText(bytes)).toThrow(
    `line ${line}: it is not text in UTF-8: save the file in that encoding`,
  );
});

test('decodeLeniently accepts every code page', () => {
  expect(decodeLeniently(Buffer.from('# Café', 'latin1'))).toBe('# Caf\uFFFD');
});
