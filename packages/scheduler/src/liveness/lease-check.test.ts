import type { LeaseAge } from '@muster/core/interfaces/machine-leases';
import { VirtualClock } from '@muster/core/testing/virtual-clock';
import * as fc from 'fast-check';
import { decideBrake, isLeaseOverdue } from './brake.ts';
import { OverdueLeaseFinder } from './lease-check.ts';

const others = Array.from({ length: 999 }, (_, i) => String(i));
const input = { lost: new Set(['lost']), accepted: new Set<string>(), present: 999, others };
const quiet = (): void => undefined;

/** Machines renew every 2 s. @param cut - so many of them stop doing that at the time 0 */
function setUp(cut: number, grantedSeconds = 8) {
  const clock = new VirtualClock();
  const read: string[] = [];
  const ageOf = (machine: string): LeaseAge => {
    const ms = clock.monotonic() + ((Number(machine) * 37) % 2000);
    const sinceMs = Number(machine) < cut ? ms : ms % 2000;
    return { grantedSeconds, leftSeconds: Math.floor(grantedSeconds - sinceMs / 1000) };
  };
  const ages = async (machines: readonly string[]) => {
    read.push(...machines);
    return new Map(machines.map((machine) => [machine, ageOf(machine)]));
  };
  const log = { debug: quiet, info: quiet, warn: quiet, error: quiet };
  return { clock, read, ageOf, check: new OverdueLeaseFinder({ clock, leases: { ages }, log }) };
}

test('half of the leases of a healthy cluster are read, and few a moment later', async () => {
  const { clock, read, check } = setUp(0);
  expect(decideBrake(input, await check.suspects(input))).toBe('off');
  expect(read.splice(0)).toHaveLength(512);
  await clock.advance(1500);
  expect(decideBrake(input, await check.suspects(input))).toBe('off');
  expect(read).toHaveLength(128);
});

test('the brake decides as if all leases were read each time', async () => {
  const property = fc.property(
    fc.constantFrom(100, 499, 500, 501, 700, 999),
    fc.constantFrom(5, 8, 9),
    fc.array(fc.nat(1500), { minLength: 8, maxLength: 8 }),
    async (cut, ttl, pauses) => {
      const { clock, ageOf, check } = setUp(cut, ttl);
      for (const ms of pauses) {
        await clock.advance(ms);
        const overdue = new Set(others.filter((machine) => isLeaseOverdue(ageOf(machine))));
        expect(decideBrake(input, await check.suspects(input))).toBe(decideBrake(input, overdue));
      }
    },
  );
  await fc.assert(property, { seed: 21, numRuns: 30 });
});
