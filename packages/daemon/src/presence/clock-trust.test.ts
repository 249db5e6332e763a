import { mkdtempDisposable, readFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Machine } from '@muster/core/model/machine';
import { VirtualClock } from '@muster/core/testing/virtual-clock';
import { silentLog } from '../../../registry/src/fake-registry.ts';
import { bootTimeWriter, WatchedClock } from './clock-trust.ts';

const minuteMs = 60_000;
let base: VirtualClock;
let clock: WatchedClock;

beforeEach(() => {
  base = new VirtualClock();
  clock = new WatchedClock(base);
});

/** Lets `a` lead. Each other machine names the leader from whose clock its own differs, if any. */
function lead(...others: (string | null)[]): Disposable {
  const machines = [null, ...others].map((leader, i) => {
    const id = i === 0 ? 'a' : `m${i}`;
    return [id, { id, ...(leader && { clockSkew: { leader, ms: 1e6 } }) } as Machine] as const;
  });
  return clock.whileLeading('a', () => new Map(machines));
}

test.each([2, -2])('a step of %i minutes ends the trust at once, for an hour', async (minutes) => {
  base.setWallClock(minutes * minuteMs);
  expect(clock.isTrusted()).toBe(false);
  await base.advance(59 * minuteMs);
  expect(clock.isTrusted()).toBe(false);
  await base.advance(minuteMs);
  expect(clock.isTrusted()).toBe(true);
});

test('neither a suspend nor a small correction is a step', async () => {
  await base.jump(600 * minuteMs);
  base.setWallClock(5000);
  expect(clock.isTrusted()).toBe(true);
});

test.each([
  [['a'], false],
  [['a', 'a'], false],
  [['a', null], true],
  [['b', 'b'], true],
])('a leader whose other machines differ from %j is trusted: %s', async (others, isTrusted) => {
  using _term = lead(...others);
  expect(clock.isTrusted()).toBe(false);
  await base.advance(2 * minuteMs);
  expect(clock.isTrusted()).toBe(isTrusted);
});

test('a single machine trusts its clock at once, and a follower only if it agrees', () => {
  clock.skew = { leader: 'a', ms: 11 * minuteMs };
  {
    using _term = lead();
    expect(clock.isTrusted()).toBe(true);
  }
  expect(clock.isTrusted()).toBe(false);
  clock.skew = { leader: 'a', ms: 9 * minuteMs };
  expect(clock.isTrusted()).toBe(true);
});

test('scripts get the time of the boot only while the clock is trusted', async () => {
  await using runtime = await mkdtempDisposable(join(tmpdir(), 'muster-clock-'));
  const write = bootTimeWriter(runtime.path, { clock, log: silentLog() });
  const written = () => write().then(() => readFile(`${runtime.path}/trusted-boot-time`, 'utf8'));
  expect(await written()).toBe(`${base.now() / 1000}\n`);
  base.setWallClock(2 * minuteMs);
  expect(await written()).toBe('0\n');
});
