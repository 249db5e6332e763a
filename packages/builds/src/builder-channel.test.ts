import type { ExecOutput } from '@muster/core/interfaces/exec';
import { BuilderChannel } from './builder-channel.ts';

function channelThatReplies(text: string): BuilderChannel {
  async function* output(): AsyncGenerator<ExecOutput> {
    yield { stream: 'stdout', data: Buffer.from(text) };
  }
  const run = { write: async () => {}, endInput: () => {}, output: output() };
  return new BuilderChannel(run, () => {});
}

async function logOf(values: string[], chunks: string[]): Promise<string[]> {
  const data = values.map((value) => `${value}\0`).join('');
  async function* output(): AsyncGenerator<ExecOutput> {
    yield { stream: 'stdout', data: Buffer.from(`data ${Buffer.byteLength(data)}\n${data}`) };
    for (const chunk of chunks) yield { stream: 'stderr', data: Buffer.from(chunk) };
  }
  const lines: string[] = [];
  const run = { write: async () => {}, endInput: () => {}, output: output() };
  const channel = new BuilderChannel(run, (line) => lines.push(line));
  await channel.maskVariables(['NAME']);
  await channel.end();
  return lines;
}

test.each([
  ['a short value stays', ['1234567'], ['a 1234567\n'], ['a 1234567']],
  ['a value in two chunks', ['$&.*(äö\t)'], ['a $&.*', '(äö\t) b'], ['a *** b']],
  ['a value with colours', ['12345678'], ['1234\x1b[31m5678\n'], ['***']],
  ['a value within another', ['12345678', '12345678-rest'], ['12345678-rest\n'], ['***']],
  ['a value of several lines', ['{\r\n  key1\r\n}'], ['> {\n> ke', 'y1\n'], ['> {', '> ***']],
])('masking: %s', async (_, values, chunks, lines) => {
  expect(await logOf(values, chunks)).toEqual(lines);
});

test('a value is masked where an overlong line is cut', async () => {
  const filler = 'x'.repeat(20_000);
  const lines = await logOf(['open-sesame'], [`${filler}open-sesam`, 'e.\n']);
  expect(lines).toHaveLength(2);
  expect(lines.join('')).toBe(`${filler}***.`);
});

test('the next request skips the data that was not read', async () => {
  const channel = channelThatReplies('data 3\nabcdone\n');
  expect(await channel.request('list', [''])).toEqual(['data', '3']);
  expect(await channel.request('clean', [])).toEqual(['done']);
});

test.each(['0.5', '1e-1', '-1', 'x', ''])('data with the size "%s" is refused', async (size) => {
  const channel = channelThatReplies(`data ${size}\nabc`);
  await expect(channel.request('list', [''])).rejects.toThrow('damaged reply');
});
