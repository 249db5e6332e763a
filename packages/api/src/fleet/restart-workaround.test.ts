import type { UnitWrite } from '@muster/core/interfaces/unit-registry';
import type { DesiredState, Unit } from '@muster/core/model/unit';
import { FleetStopTracker } from './stop-tracker.ts';
import { doesWriteStopUnit, fleetctlRestartWorkaround } from './restart-workaround.ts';
import type {
  FleetUnitReading,
  FleetStateToReport,
  TrackedFleetStop,
} from './restart-workaround.ts';

const unit: Unit = {
  name: 'a.service',
  hash: 'f'.repeat(40),
  desiredState: 'launched',
  restarts: 0,
  origin: { by: 'x' },
  createRevision: 10,
  modRevision: 20,
};
const writeOf = (desiredState: DesiredState): UnitWrite => ({
  name: unit.name,
  expect: 20,
  set: { hash: unit.hash, file: '', desiredState, restarts: 0, origin: unit.origin },
});

test.each<[DesiredState | null, UnitWrite, boolean]>([
  ['launched', writeOf('loaded'), true],
  ['launched', writeOf('launched'), false],
  ['launched', writeOf('inactive'), false],
  ['launched', { name: unit.name, expect: 20, set: null }, false],
  ['loaded', writeOf('loaded'), false],
  ['inactive', writeOf('loaded'), false],
  [null, writeOf('loaded'), false],
])('%s, then %j: lowers a launched unit: %s', (before, write, expected) => {
  const stored = before === null ? null : { ...unit, desiredState: before };
  expect(doesWriteStopUnit(stored, write)).toBe(expected);
});

const lowering: TrackedFleetStop = { revision: 21, doneSince: null };
const since = (doneSince: number): TrackedFleetStop => ({ ...lowering, doneSince });
const done: FleetUnitReading = {
  modRevision: 21,
  currentState: 'loaded',
  isDone: true,
  now: 10_000,
};

test.each<[string, TrackedFleetStop, Partial<FleetUnitReading>, FleetStateToReport]>([
  [
    'not carried out yet',
    lowering,
    { currentState: 'launched', isDone: false },
    { currentState: null, lowering },
  ],
  [
    'its process has already ended, but its machine has not reported yet',
    lowering,
    { isDone: false },
    { currentState: null, lowering },
  ],
  [
    'carried out, at the first request',
    lowering,
    {},
    { currentState: 'launched', lowering: since(10_000) },
  ],
  [
    'carried out, at a later request in time',
    since(9501),
    {},
    { currentState: 'launched', lowering: since(9501) },
  ],
  [
    'carried out, after the time is over',
    since(9500),
    {},
    { currentState: 'loaded', lowering: null },
  ],
  [
    'moved to another machine, which has not loaded it yet',
    since(1000),
    { currentState: 'inactive', isDone: false },
    { currentState: 'inactive', lowering: since(1000) },
  ],
  [
    'done, then moved to a machine that is not done',
    since(9900),
    { currentState: 'launched', isDone: false },
    { currentState: null, lowering },
  ],
  [
    'without a machine',
    lowering,
    { currentState: 'inactive', isDone: false },
    { currentState: 'inactive', lowering },
  ],
  [
    'written again since',
    lowering,
    { modRevision: 22 },
    { currentState: 'loaded', lowering: null },
  ],
  [
    'launched again: it is not started yet',
    since(9900),
    { modRevision: 22, isDone: false },
    { currentState: 'loaded', lowering: null },
  ],
  [
    'read before it was lowered',
    lowering,
    { modRevision: 20, currentState: 'launched', isDone: false },
    { currentState: 'launched', lowering },
  ],
])('%s: %j, %j', (_what, before, found, expected) => {
  expect(fleetctlRestartWorkaround(before, { ...done, ...found })).toEqual(expected);
});

describe('lowered units', () => {
  const { now: _, ...found } = done;
  let now = 0;
  beforeEach(() => {
    now = 1000;
  });
  const lowered = (): FleetStopTracker => new FleetStopTracker({ monotonic: () => now });

  test('are each shown as launched for half a second', () => {
    const units = lowered();
    units.record('a.service', 21);
    units.record('b.service', 21);
    expect(units.show('a.service', found)).toBe('launched');
    now += 499;
    expect(units.show('a.service', found)).toBe('launched');
    expect(units.show('b.service', found)).toBe('launched');
    expect(units.show('c.service', found)).toBe('loaded');
    now += 1;
    expect(units.show('a.service', found)).toBe('loaded');
    expect(units.show('b.service', found)).toBe('launched');
    expect(units.size).toBe(1);
  });

  test('are forgotten a minute after the last request', () => {
    const units = lowered();
    units.record('a.service', 21);
    now += 59_999;
    expect(units.show('a.service', { ...found, isDone: false })).toBeNull();
    now += 59_999;
    expect(units.show('a.service', found)).toBe('launched');
    now += 60_000;
    expect(units.show('a.service', { ...found, isDone: false })).toBe('loaded');
    expect(units.size).toBe(0);
  });

  test('free their memory after a minute without a request', () => {
    const units = lowered();
    units.record('a.service', 21);
    units.record('b.service', 21);
    now += 60_000;
    units.record('c.service', 22);
    expect(units.size).toBe(1);
  });

  test('are at most 1,000: the least recently requested one is removed', () => {
    const units = lowered();
    for (let i = 0; i < 1000; i += 1) units.record(`${i}.service`, 21);
    expect(units.show('0.service', { ...found, isDone: false })).toBeNull();
    units.record('new.service', 21);
    expect(units.size).toBe(1000);
    expect(units.show('1.service', found)).toBe('loaded');
    expect(units.show('0.service', found)).toBe('launched');
    expect(units.show('new.service', found)).toBe('launched');
  });
});
