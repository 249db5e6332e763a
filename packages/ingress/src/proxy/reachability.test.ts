import { VirtualClock } from '@muster/core/testing/virtual-clock';
import { ReachabilityProber } from './reachability.ts';

const server = { unit: 'web.service', machine: 'm2', ip: '10.0.0.2', port: 20_000 };

test('a server counts as unreachable from its first failure, or its second after an answer', async () => {
  const clock = new VirtualClock();
  let [isOpen, attempts] = [false, 0];
  const connect = async (): Promise<boolean> => ((attempts += 1), isOpen);
  const reachability = new ReachabilityProber(clock, connect, () => undefined);
  const lookAfter = async (ms: number): Promise<number> => {
    await clock.advance(ms);
    return reachability.look([server]).length;
  };
  expect([await lookAfter(0), await lookAfter(1), await lookAfter(1)]).toEqual([0, 1, 1]);
  isOpen = true;
  expect([await lookAfter(5_000), await lookAfter(1), await lookAfter(30_000)]).toEqual([1, 0, 0]);
  expect(attempts).toBe(2);
  isOpen = false;
  expect([await lookAfter(60_000), await lookAfter(1), await lookAfter(1)]).toEqual([0, 0, 1]);
});
