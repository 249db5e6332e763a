import { VirtualClock } from '@muster/core/testing/virtual-clock';
import { measurePathMtu } from './path-mtu.ts';
import type { PathMtu } from './path-mtu.ts';

/** Returns when a probe ends, in ms after it was sent. A negative time means a closed connection. */
type Network = (bytes: number, sentAt: number) => number;

const never = 1e9;

async function measureOn(network: Network): Promise<{ found: PathMtu; probes: number }> {
  const clock = new VirtualClock();
  const began = clock.monotonic();
  let probes = 0;
  const found = measurePathMtu(async (bytes, signal) => {
    probes += 1;
    const ms = network(bytes, clock.monotonic() - began);
    await clock.sleep(Math.abs(ms), signal);
    return ms > 0 && !signal.aborted;
  }, clock);
  await clock.advance(30_000);
  return { found: await found, probes };
}

test('a sound path costs one connection', async () => {
  expect(await measureOn(() => 500)).toEqual({ found: 'full-size', probes: 1 });
});

test.each([
  [1400, 1400],
  [1499, 1480],
  [8950, 1500],
  [1000, 576],
])('a path that drops packets above %i bytes gets the MTU %i', async (limit, mtu) => {
  expect((await measureOn((bytes) => (bytes > limit ? never : 200))).found).toBe(mtu);
});

test.each<[string, Network]>([
  ['one connection hangs', (_bytes, sentAt) => (sentAt === 0 ? never : 1)],
  ['TCP has to repeat packets for 3 s', (bytes) => (bytes > 576 ? 3000 : 1)],
  ['the peer needs 1.9 s, and longer for more data', (bytes) => (bytes > 576 ? 9000 : 1900)],
  ['the peer stalls', (bytes, sentAt) => (bytes > 576 || sentAt > 2000 ? never : 1)],
  ['the peer restarts', (bytes, sentAt) => (bytes > 576 || sentAt > 2000 ? -3000 : 1)],
  ['a firewall drops all packets', () => never],
  ['the port is closed', () => -1],
  ['the peer has no echo', (bytes) => (bytes > 1400 ? never : -1)],
])('the packet size is not blamed if %s', async (_what, network) => {
  expect((await measureOn(network)).found).toMatch(/^(full-size|unknown)$/);
});
