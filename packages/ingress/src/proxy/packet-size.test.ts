import type { PathMtu } from '@muster/client/path-mtu';
import { VirtualClock } from '@muster/core/testing/virtual-clock';
import { PacketSizeProber } from './packet-size.ts';

const host = { machine: 'm2', ip: '10.0.0.2' };

function proberOf(found: PathMtu, device = 'eth0') {
  const parts = {
    clock: new VirtualClock(),
    apiUrlOf: jest.fn(async (): Promise<string | null> => 'https://10.0.0.2:7000'),
    measure: jest.fn(async () => found),
    interfaces: () => ({ [device]: [{ address: '10.0.0.1' }] }),
  };
  return { ...parts, prober: new PacketSizeProber(parts) };
}

test('the servers of a machine share one probe a minute, and its own machine gets none', async () => {
  const { prober, clock, measure, apiUrlOf } = proberOf('full-size');
  const hosts = [host, host, { machine: 'm1', ip: '10.0.0.1' }];
  expect(await Promise.all(hosts.map((each) => prober.passes(each)))).toEqual([true, true, true]);
  expect(measure.mock.calls).toEqual([['10.0.0.2', 7000]]);
  await clock.advance(60_000);
  await prober.passes(host);
  expect([measure.mock.calls.length, apiUrlOf.mock.calls.length]).toEqual([2, 1]);
});

test('a machine fails only while its last probe blames the packet size', async () => {
  const { prober, clock, measure, apiUrlOf } = proberOf(1400);
  const after = async (ms: number): Promise<unknown[]> => {
    await clock.advance(ms);
    return [await prober.passes(host), prober.mtuOf('m2')];
  };
  expect(await after(0)).toEqual([false, 1400]);
  measure.mockResolvedValueOnce('unknown');
  expect(await after(10_000)).toEqual([true, undefined]);
  apiUrlOf.mockRejectedValueOnce(new Error('etcd is down'));
  expect(await after(60_000)).toEqual([true, undefined]);
  expect(await after(60_000)).toEqual([false, 1400]);
});

test.each([
  [1340, true],
  [1280, false],
])('with the tunnel, an MTU of %i passes: %s', async (mtu, passes) => {
  expect(await proberOf(mtu, 'muster0').prober.passes(host)).toBe(passes);
});
