import { unsettled } from './settle.ts';
import type { MachineUnits } from './settle.ts';
import { unit } from './testing/history.ts';
import type { CastUnit } from './units.ts';

/**
 * Returns machines on which each unit has a file. @param states - by machine: unit → ActiveState
 */
function machinesWith(...states: Record<string, string>[]): MachineUnits[] {
  return states.map((units, i) => ({
    machine: i + 1,
    states: new Map(Object.entries(units)),
    files: Object.keys(units).map((name) => `/run/systemd/system/${name}`),
  }));
}

const up = { 'a.service': 'active' };
const metadata = new Map([[1, { colour: 'blue' }]]);
const find = (cast: CastUnit[], desired: string, found: MachineUnits[]): readonly string[] =>
  unsettled(
    cast,
    {
      desired: new Map(cast.map(({ name }) => [name, desired])),
      stoppedByHand: new Set(),
      metadata,
    },
    found,
  );

test.each<[string, CastUnit, string, MachineUnits[]]>([
  ['launched on one machine', unit(), 'launched', machinesWith({}, up)],
  ['an inactive unit without leftovers', unit(), 'inactive', machinesWith({}, {})],
  ['a global unit on all machines', unit({ kind: 'everywhere' }), 'launched', machinesWith(up, up)],
  [
    'a unit that waits for its restart',
    unit({ kind: 'restless' }),
    'launched',
    machinesWith({ 'a.service': 'activating' }),
  ],
  [
    'a finished oneshot',
    unit({ kind: 'once' }),
    'launched',
    machinesWith({ 'a.service': 'inactive' }),
  ],
  ['loaded', unit(), 'loaded', machinesWith({ 'a.service': 'inactive' }, {})],
  [
    'on a machine with the required metadata',
    unit({ only: { type: 'metadata', key: 'colour', value: 'blue' } }),
    'launched',
    machinesWith(up, {}),
  ],
])('%s: settled', (_, cast, desired, found) => {
  expect(find([cast], desired, found)).toEqual([]);
});

test.each<[string, CastUnit, string, MachineUnits[], string]>([
  ['lost', unit(), 'launched', machinesWith({}, {}), 'it is on no machine'],
  ['twice', unit(), 'launched', machinesWith(up, up), 'it is up on machines 1, 2'],
  ['down', unit(), 'launched', machinesWith({ 'a.service': 'failed' }), 'it is up on no machine'],
  [
    'a global unit on one machine',
    unit({ kind: 'everywhere' }),
    'launched',
    machinesWith(up, {}),
    'it is only on machine 1',
  ],
  ['still up', unit(), 'inactive', machinesWith(up), 'something of it is left on machine 1'],
  [
    'its file is left',
    unit(),
    'absent',
    [{ machine: 1, states: new Map(), files: ['/etc/systemd/system/x.wants/a.service'] }],
    'something of it is left on machine 1',
  ],
  ['loaded but up', unit(), 'loaded', machinesWith(up), 'it is up on machine 1'],
  [
    'on the wrong machine',
    unit({ only: { type: 'machine', machine: 1 } }),
    'launched',
    machinesWith({}, up),
    'it may not be on machine 2',
  ],
])('%s: not settled', (_, cast, desired, found, text) => {
  expect(find([cast], desired, found)).toContain(`a.service (${desired}): ${text}`);
});

test('a unit that was stopped without muster may be down until a client starts it', () => {
  const found = (stoppedByHand: ReadonlySet<string>): readonly string[] =>
    unsettled(
      [unit()],
      { desired: new Map([['a.service', 'launched']]), stoppedByHand, metadata },
      machinesWith({ 'a.service': 'inactive' }),
    );
  expect(found(new Set(['a.service']))).toEqual([]);
  expect(found(new Set())).toEqual(['a.service (launched): it is up on no machine']);
});

test('conflicting and related units', () => {
  const both = machinesWith({ 'a.service': 'active', 'b.service': 'active' }, {});
  const apart = [unit({ apart: 'x' }), unit({ name: 'b.service', apart: 'x' })];
  expect(find(apart, 'launched', both)).toEqual(['b.service and a.service are both on machine 1']);
  const follower = [unit(), unit({ name: 'b.service', follows: 'a.service' })];
  expect(find(follower, 'launched', machinesWith(up, { 'b.service': 'active' }))).toEqual([
    'b.service is on machine 2 without a.service',
  ]);
});
