import type { ExecOutput } from '@muster/core/interfaces/exec';
import { BuilderChannel } from './builder-channel.ts';

function channelThatReplies(text: string): BuilderChannel {
  async function* output(): AsyncGenerator<ExecOutput> {
    yield { stream: 'stdout', data: Buffer.from(text) };
  }
  const run = { write: async () => {}, endInput: () => {}, output: output() };
  return new BuilderChannel(run, () => {});
}

test('the next request skips the data that was not read', async () => {
  const channel = channelThatReplies('data 3\nabcdone\n');
  expect(await channel.request('list', [''])).toEqual(['data', '3']);
  expect(await channel.request('clean', [])).toEqual(['done']);
});

test.each(['0.5', '1e-1', '-1', 'x', ''])('data with the size "%s" is refused', async (size) => {
  const channel = channelThatReplies(`data ${size}\nabc`);
  await expect(channel.request('list', [''])).rejects.toThrow('damaged reply');
});
