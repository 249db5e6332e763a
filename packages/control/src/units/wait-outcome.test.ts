import type { Assignment } from '@muster/core/model/assignment';
import type { Unit } from '@muster/core/model/unit';
import type { UnitState } from '@muster/core/model/unit-state';
import type { AwaitedUnitState } from '@muster/protocol/bodies';
import { deriveCurrentState } from '../render/current-state.ts';
import { assignment, state, unit } from '../testing/active-unit.ts';
import { waitOutcome } from './wait-outcome.ts';
import type { AwaitedUnit } from './wait-outcome.ts';

interface Row {
  unit?: Partial<Unit> | null;
  assignments?: Partial<Assignment>[];
  states?: Partial<UnitState>[];
  isGlobal?: boolean;
  noMachine?: boolean;
  /** `machines` of the request. Default: all. */
  only?: string[];
  /** Present machines. Default: m1 and m2. */
  present?: string[];
  away?: string[];
}

function records(row: Row) {
  const assignments = (row.assignments ?? []).map((more) => ({ ...assignment, ...more }));
  const states = (row.states ?? []).map((more) => ({ ...state, ...more }));
  return {
    assignments: new Map(assignments.map((a) => [a.machine, a])),
    states: new Map(states.map((s) => [s.machine, s])),
  };
}

function machinesOf({ present = ['m1', 'm2'], away = [] }: Row): AwaitedUnit['machines'] {
  return new Map(present.map((id) => [id, { awaySince: away.includes(id) ? 1 : null }]));
}

function summarize(until: AwaitedUnitState, row: Row, afterRevision = 20): string {
  const outcome = waitOutcome(
    {
      ...records(row),
      unit: row.unit === null ? null : { ...unit, ...row.unit },
      isGlobal: row.isGlobal ?? false,
      hasMatchingMachine: row.noMachine !== true,
      machines: machinesOf(row),
    },
    { until, machines: row.only ?? null, afterRevision },
  );
  switch (outcome.type) {
    case 'done':
      return [
        outcome.hasEnded ? 'ended' : 'done',
        ...outcome.machines,
        ...(outcome.note === null ? [] : [outcome.note]),
      ].join(' ');
    case 'failed':
      return `failed ${outcome.machine ?? '-'}: ${outcome.reason}`;
    case 'pending':
      return `pending: ${outcome.why}`;
  }
}

const loaded = { desiredState: 'loaded' } as const;
const draining = { activeState: 'deactivating', subState: 'draining' };
const idle = { activeState: 'inactive', subState: 'dead', result: null };

test.each<[string, AwaitedUnitState, Row, string]>([
  ['active', 'launched', { assignments: [{}], states: [{}] }, 'done m1'],
  ['not placed', 'launched', {}, 'pending: not placed on any machine yet'],
  ['it does not exist', 'launched', { unit: null }, 'failed -: it does not exist'],
  [
    'changed by another client',
    'launched',
    { unit: loaded },
    'failed -: its desired state is loaded now',
  ],
  [
    'assigned before the change',
    'launched',
    { unit: { restarts: 1 }, assignments: [{}], states: [{}] },
    'pending: the scheduler has not seen the change yet',
  ],
  [
    'an assignment of an earlier unit with the same name',
    'launched',
    { assignments: [{ incarnation: 4 }], states: [{}] },
    'pending: not placed on any machine yet',
  ],
  [
    'a state from before the assignment says nothing',
    'launched',
    { assignments: [{}], states: [{ answers: 20 }] },
    'pending: m1 has not carried it out yet',
  ],
  [
    'waits for its clients before a restart',
    'launched',
    { assignments: [{}], states: [{ ...draining, answers: 20 }] },
    'pending: its clients are leaving m1 (DrainSec=)',
  ],
  [
    'waits for its clients after a destroy',
    'absent',
    { unit: null, states: [draining] },
    'pending: its clients are leaving m1 (DrainSec=)',
  ],
  [
    'still starting',
    'launched',
    {
      assignments: [{}],
      states: [{ activeState: 'activating', subState: 'start', result: null }],
    },
    'pending: activating (start) on m1',
  ],
  [
    'failed',
    'launched',
    { assignments: [{}], states: [{ activeState: 'failed', result: 'exit-code' }] },
    'failed m1: it failed (exit-code)',
  ],
  [
    'ran and finished',
    'launched',
    { assignments: [{}], states: [{ ...idle, result: 'success' }] },
    'ended m1',
  ],
  [
    'finished on one machine, up on another',
    'launched',
    {
      isGlobal: true,
      assignments: [{}, { machine: 'm2' }],
      states: [{ ...idle, result: 'success' }, { machine: 'm2' }],
    },
    'done m1 m2',
  ],
  [
    'restarted on one machine: others do not count',
    'launched',
    {
      isGlobal: true,
      only: ['m2'],
      unit: { perMachine: { m2: { restarts: 1, starts: 0 } } },
      assignments: [{}, { machine: 'm2', restarts: 1 }],
      states: [{ activeState: 'failed' }, { machine: 'm2' }],
    },
    'done m2',
  ],
  [
    'to be restarted on one machine',
    'launched',
    {
      only: ['m1'],
      unit: { perMachine: { m1: { restarts: 1, starts: 0 } } },
      assignments: [{}],
      states: [{}],
    },
    'pending: the scheduler has not seen the change yet',
  ],
  [
    'to be started again on one machine',
    'launched',
    {
      unit: { perMachine: { m1: { restarts: 0, starts: 2 } } },
      assignments: [{ starts: 1 }],
      states: [{ activeState: 'failed' }],
    },
    'pending: the scheduler has not seen the change yet',
  ],
  [
    'moved away from the selected machine',
    'launched',
    { only: ['m1'], assignments: [{ machine: 'm2' }], states: [{ machine: 'm2' }] },
    'failed -: it is not on m1 any more',
  ],
  [
    'the selected machine is away',
    'launched',
    { only: ['m2'], isGlobal: true, away: ['m2'], assignments: [{}, { machine: 'm2' }] },
    'pending: m2 is down or away',
  ],
  [
    'inactive with an unknown result',
    'launched',
    { assignments: [{}], states: [idle] },
    'pending: inactive (dead) on m1',
  ],
  [
    'its start job never ran it',
    'launched',
    { assignments: [{}], states: [{ ...idle, result: 'dependency' }] },
    'failed m1: it is inactive (dependency)',
  ],
  [
    'refused by the machine',
    'launched',
    { assignments: [{}], states: [{ ...idle, problem: 'the host has a unit of this name' }] },
    'failed m1: the host has a unit of this name',
  ],
  [
    'its files were sent again, and the leader will restart it',
    'launched',
    { assignments: [{}], states: [{ problem: 'any', problemDetails: { code: 'files-replaced' } }] },
    'pending: it waits for a restart on m1, because its files were replaced',
  ],
  [
    'a file that systemd cannot read',
    'launched',
    { assignments: [{}], states: [{ ...idle, loadState: 'bad-setting' }] },
    'failed m1: systemd says of its file: bad-setting',
  ],
  [
    'a global unit is done when it runs on all machines',
    'launched',
    {
      isGlobal: true,
      assignments: [{ machine: 'm2' }, { machine: 'm1' }],
      states: [{ machine: 'm1' }, { machine: 'm2' }],
    },
    'done m1 m2',
  ],
  [
    'a global unit is pending until then',
    'launched',
    {
      isGlobal: true,
      assignments: [{ machine: 'm2' }, { machine: 'm1' }],
      states: [{ machine: 'm1' }],
    },
    'pending: m2 has not carried it out yet',
  ],
  [
    'a failure anywhere ends the wait',
    'launched',
    {
      isGlobal: true,
      assignments: [{ machine: 'm2' }, { machine: 'm1' }],
      states: [{ machine: 'm1', activeState: 'failed', result: 'signal' }],
    },
    'failed m1: it failed (signal)',
  ],
  [
    'a global unit that no machine matches',
    'launched',
    { isGlobal: true, noMachine: true },
    'done no machine matches it',
  ],
  [
    'a global unit does not wait for a machine that is absent',
    'launched',
    {
      isGlobal: true,
      present: ['m1'],
      assignments: [{ machine: 'm2', restarts: 7 }, { machine: 'm1' }],
      states: [{ machine: 'm1' }],
    },
    'done m1 not waited for, because down or away: m2',
  ],
  [
    'a global unit does not wait for a machine that is away',
    'launched',
    {
      isGlobal: true,
      away: ['m2'],
      assignments: [{ machine: 'm1' }, { machine: 'm2' }],
      states: [{ machine: 'm1' }, { machine: 'm2', activeState: 'failed' }],
    },
    'done m1 not waited for, because down or away: m2',
  ],
  [
    'a global unit without assignments is pending while a machine matches',
    'launched',
    { isGlobal: true, away: ['m2'], assignments: [{ machine: 'm2' }], states: [] },
    'pending: not placed on any machine yet',
  ],
  [
    'a global unit whose machines are all gone',
    'launched',
    { isGlobal: true, noMachine: true, present: [], assignments: [{}] },
    'done not waited for, because down or away: m1',
  ],
  [
    'a global unit is stopped without a machine that is absent',
    'loaded',
    {
      unit: loaded,
      isGlobal: true,
      present: ['m1'],
      assignments: [loaded, { machine: 'm2' }],
      states: [idle],
    },
    'done m1 not waited for, because down or away: m2',
  ],
  [
    'a unit that is not global waits for its machine, or for another one',
    'launched',
    { present: ['m2'], assignments: [{}] },
    'pending: m1 has not carried it out yet',
  ],
  [
    'a machine that has released it does not count',
    'launched',
    { assignments: [{ role: 'released' }], states: [{}] },
    'pending: not placed on any machine yet',
  ],
  ['loaded', 'loaded', { unit: loaded, assignments: [loaded], states: [idle] }, 'done m1'],
  [
    'loaded, but started by its timer',
    'loaded',
    { unit: loaded, assignments: [loaded], states: [{}] },
    'done m1',
  ],
  [
    'still stopping',
    'loaded',
    { unit: loaded, assignments: [loaded], states: [{ activeState: 'deactivating' }] },
    'pending: deactivating (running) on m1',
  ],
  [
    'still to be stopped',
    'loaded',
    { unit: loaded, assignments: [{}], states: [{}] },
    'pending: the scheduler has not seen the change yet',
  ],
  ['nowhere', 'inactive', { unit: { desiredState: 'inactive' } }, 'done'],
  [
    'still assigned',
    'inactive',
    { unit: { desiredState: 'inactive' }, assignments: [{}] },
    'pending: still assigned to m1',
  ],
  [
    'still reported by its machine',
    'inactive',
    { unit: { desiredState: 'inactive' }, states: [{}] },
    'pending: m1 still reports it',
  ],
  [
    'systemd refuses to stop it',
    'absent',
    { unit: null, states: [{ problem: 'systemd refused it' }] },
    'pending: m1 still reports it: systemd refused it',
  ],
  ['launched again', 'inactive', {}, 'failed -: its desired state is launched now'],
  ['gone', 'absent', { unit: null }, 'done'],
  [
    'destroyed, but still on a machine',
    'absent',
    { unit: null, states: [{}] },
    'pending: m1 still reports it',
  ],
  ['not destroyed yet', 'absent', {}, 'pending: it exists'],
  ['created again', 'absent', { unit: { createRevision: 30 } }, 'failed -: it was created again'],
])('%s (until %s)', (_, until, row, expected) => {
  expect(summarize(until, row)).toBe(expected);
});

test.each<[string, Row, string]>([
  ['no machine has it', {}, 'inactive'],
  ['the machine has not reported yet', { assignments: [{}] }, 'inactive'],
  ['launched', { assignments: [{}], states: [{}] }, 'launched'],
  [
    'launched, even if the unit has failed',
    { assignments: [{}], states: [{ activeState: 'failed' }] },
    'launched',
  ],
  ['loaded', { assignments: [loaded], states: [idle] }, 'loaded'],
  ['an old report', { assignments: [{}], states: [{ answers: 3 }] }, 'inactive'],
  [
    'the lowest state of several machines',
    {
      assignments: [{}, { machine: 'm2', ...loaded }],
      states: [{}, { machine: 'm2' }],
    },
    'loaded',
  ],
])('currentState: %s', (_, row, expected) => {
  expect(deriveCurrentState({ ...records(row), unit })).toBe(expected);
});

const fault = { code: 'status', question: 'GET /up', answer: '500' };

test.each<[Partial<UnitState>, RegExp]>([
  [{ check: { status: 'passing', hasPassed: true } }, /^done/],
  [
    { check: { status: 'pending', hasPassed: false, fault } },
    /it waits for its check: GET \/up: 500/,
  ],
  [{ check: { status: 'failing', hasPassed: false, fault } }, /^failed.*unhealthy: GET \/up: 500/],
  [{ check: { status: 'pending', hasPassed: false }, flapping: 5 }, /^failed.*flapping/],
  [{ check: { status: 'passing', hasPassed: true, isOutdated: true } }, /no result yet/],
  [{ check: { status: 'failing', hasPassed: true, isAdvisory: true } }, /^done/],
])('a start waits for the first pass of a check: %j', (more, expected) => {
  expect(summarize('launched', { assignments: [{}], states: [more] })).toMatch(expected);
});
