import { readDotenv } from './read-dotenv.ts';

test.each([
  ['\ufeffexport A=b\r\n', 'b'],
  ['# note\n\n A = live # or test', 'live'],
  ['A= # nothing', ''],
  ['A: b', 'b'],
  ['A="a\\nb"', 'a\nb'],
  ["A='a\\n # $HOME' # note", 'a\\n # $HOME'],
  ['A="a\r\nB=b"\r\n', 'a\nB=b'],
  ['A=ab\\cd', 'ab\\cd'],
  ['A=`"\'`', '"\''],
  ['A={"a": "ü"}', '{"a": "ü"}'],
])('%j is read', (text, value) => {
  expect(readDotenv(Buffer.from(text))).toEqual({
    variables: new Map([['A', value]]),
    warnings: [],
  });
});

test.each([
  ['A=sword#fish', 'cut the value'],
  ['A=#swordfish', 'cut the value'],
  ['A="swordfish\nB="b"', 'not closed'],
  ['A="sword" fish', 'not closed'],
  ['swordfish', 'not NAME=VALUE'],
  ['sword.fish=1', 'no valid name'],
  ['A=sword\xe4', 'UTF-8'],
  ['A=sword\0', 'UTF-8'],
  ['A=sword\xef\xbf\xbf', 'invalid Unicode'],
])('%j is refused with its line, and is not quoted', (text, problem) => {
  const { refusal } = readDotenv(Buffer.from(`Z="1\r\n2"\n${text}`, 'latin1'));
  expect(refusal).toEqual({ line: 3, problem: expect.stringContaining(problem) });
  expect(refusal?.problem).not.toContain('sword');
});

test('UTF-16 with a byte-order mark is read, as PowerShell writes it', () => {
  const { variables } = readDotenv(Buffer.from('\ufeffA=ü\r\n', 'utf16le'));
  expect(variables).toEqual(new Map([['A', 'ü']]));
});

test('a value that Linux would not pass on is refused', () => {
  expect(readDotenv(Buffer.from(`A="${'a'.repeat(1_000_000)}"`)).refusal?.problem).toContain(
    '128 KiB',
  );
});

test.each(['A=${B}/a', 'A="a\\"b"', 'A=“a”', 'A=1\nA=2'])('%j causes a warning', (text) => {
  expect(readDotenv(Buffer.from(text)).warnings).toEqual([expect.stringMatching(/^A in line/)]);
});
