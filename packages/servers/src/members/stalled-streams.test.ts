import { parseStalledPeerStreams, untilNoWriteIsBlocked } from './stalled-streams.ts';

test('only connections to the port for peers count, and only while the kernel retransmits', () => {
  const table = `  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid
   0: 0B00000A:1D1C 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0
   1: 0B00000A:1D1C 0C00000A:8610 01 0000004B:00000000 01:00000014 00000000     0
   2: 0B00000A:1D1C 0D00000A:8616 01 00001000:00000000 01:00000280 00000006     0
   3: 0B00000A:1D1B 0D00000A:8618 01 00000100:00000000 01:00000280 00000006     0
`;
  expect([...parseStalledPeerStreams(table)]).toEqual([['0D00000A:8616', 4096]]);
});

/** Returns when the wait ends, beside an idle stream and a busy one that is full at some time. */
async function endOfWait(
  fullAt: number,
  blockedMs = 10_000,
  writes: number[] = [],
): Promise<number> {
  let now = 0;
  const clock = { monotonic: () => now, sleep: async (ms: number) => void (now += ms) };
  const read = async () => {
    const streams = new Map([['idle', Math.floor(now / 1700)]]);
    return now < fullAt + blockedMs ? streams.set('busy', Math.min(now, fullAt)) : streams;
  };
  await untilNoWriteIsBlocked(
    { read, write: async () => void writes.push(now) },
    clock,
    new AbortController().signal,
  );
  return now;
}

test('the wait is short while all streams grow', async () => {
  expect(await endOfWait(30_000)).toBe(3400);
});

test.each([-5000, 0, 100, 2000, 3300])(
  'a stream that is full at %d ms has to end, and its backlog to pass',
  async (at) => {
    const writes: number[] = [];
    expect(await endOfWait(at, 10_000, writes)).toBe(at + 11_000);
    expect(writes).toEqual([0, at + 10_000]);
  },
);

test('a connection that neither grows nor ends does not hold up a removal for ever', async () => {
  expect(await endOfWait(0, Infinity)).toBe(33_000);
});
