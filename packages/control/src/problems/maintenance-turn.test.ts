import type { Assignment } from '@muster/core/model/assignment';
import type { DueEtcdMaintenance, ServerHealth } from '@muster/core/recovery/server-health';
import type { SurveyedServer } from '@muster/core/recovery/servers';
import { planEtcdMaintenance } from '@muster/core/status/maintenance-turn';
import type { EtcdMaintenanceInput } from '@muster/core/status/maintenance-turn';
import type { ProblemEvidence } from './finder.ts';
import { findStuckEtcdMaintenance } from './server-problems.ts';

interface Traits {
  readonly due?: DueEtcdMaintenance;
  readonly usedBytes?: number;
  readonly isLearner?: boolean;
  readonly answers?: boolean;
  readonly reports?: boolean;
}

const restart = { due: { work: 'restart' } } as const;
const turn = { machine: 'm2', work: 'restart', isConfirmed: false, modRevision: 5 };
const copy = { unit: 'db.service', machine: 'w1', onPartition: 'stop', desiredState: 'launched' };
const leaseBound = {
  assignments: new Map([['db.service', new Map([['w1', copy as Assignment]])]]),
};
const onM3 = (record: object): Map<string, object> => new Map([['m3', { id: 'm3', ...record }]]);

function factsOf(traits: readonly Traits[], records: object = {}): EtcdMaintenanceInput {
  const servers = traits.map((each, i): SurveyedServer => {
    const { due, usedBytes = 0, isLearner = false, answers = true, reports = true } = each;
    const name = `m${i + 1}`;
    const health = reports ? ({ due, member: { usedBytes } } as ServerHealth) : null;
    const member = {
      id: name,
      isLearner,
      answers,
      hasLeader: true,
      version: null,
      databaseBytes: 0,
    };
    return { machine: name, name, address: '', member, health };
  });
  const none = new Map<string, never>();
  const maps = { machines: none, maintenance: none, assignments: none, states: none };
  const snapshot = { ...maps, leader: null, restore: null, serverTurn: null, ...records };
  return { snapshot, servers, leaving: none };
}

function said(facts: EtcdMaintenanceInput, isConfirmed = false): string {
  const plan = planEtcdMaintenance(facts, isConfirmed);
  if (plan.type === 'rest') return 'rest';
  return `${plan.type} ${plan.machine}${'why' in plan ? `: ${plan.why}` : ''}`;
}

function titles({ snapshot, servers }: EtcdMaintenanceInput): string[] {
  return findStuckEtcdMaintenance({ snapshot, survey: { servers } } as ProblemEvidence).map(
    ({ title }) => title,
  );
}

test('one server gets the turn, and a learner that is down holds nobody up', () => {
  expect(said(factsOf([{}, {}, {}]))).toBe('rest');
  const down = { isLearner: true, answers: false, reports: false };
  expect(said(factsOf([{}, restart, restart, down], leaseBound))).toBe('give m2');
  expect(said(factsOf([restart, {}, {}, { ...restart, isLearner: true }]))).toBe('give m4');
  expect(said(factsOf([restart, restart, {}], { serverTurn: turn }), true)).toBe('busy m2');
});

test.each<[string, Traits, object]>([
  ['the etcd of m3 does not answer', { answers: false }, {}],
  ['the musterd of m3 does not report', { reports: false }, {}],
  ['m3 is being rebooted', {}, { maintenance: onM3({ task: { state: 'rebooting' } }) }],
  ['m3 is being rebooted', {}, { machines: onM3({ isShuttingDown: true }) }],
  ['a restore waits', {}, { restore: { hold: 'held' } }],
])('no turn is given, even on request, while %s', (why, third, records) => {
  expect(said(factsOf([restart, {}, third], records), true)).toContain(`blocked m1: ${why}`);
});

test('a server that leaves holds the others up, and loses its own turn only when it is taken out', () => {
  const leaving = new Map([['m2', 'stop' as const]]);
  expect(said({ ...factsOf([restart, {}, {}]), leaving })).toContain('m2 is leaving');
  const facts = factsOf([restart, {}, {}], { serverTurn: turn });
  expect(said({ ...facts, leaving })).toBe('busy m2');
  expect(said({ ...facts, leaving: new Map([['m2', 'remove']]) })).toBe('end m2');
  expect(said(factsOf([restart], { serverTurn: turn }))).toBe('end m2');
});

test('a silent server keeps its turn', () => {
  const records = { serverTurn: { ...turn, machine: 'm3' } };
  expect(said(factsOf([restart, {}, { answers: false }], records))).toBe('busy m3');
  const silent = factsOf([restart, {}, { answers: false, reports: false }], records);
  expect(said(silent, true)).toMatch(/^blocked m3: m3 has the turn, .* start musterd there/);
});

test('a turn whose musterd is stopped is a cause, because it holds up reboots', () => {
  expect(titles(factsOf([{}, restart, {}], { serverTurn: turn }))).toEqual([]);
  expect(titles(factsOf([{}, { reports: false }, {}], { serverTurn: turn }))).toEqual([
    'The restart of etcd on m2 waits, so no other server is maintained or rebooted',
  ]);
});

test('a failed turn is a cause, and only an operator repeats it', () => {
  const facts = factsOf([restart, restart, {}], { serverTurn: { ...turn, problem: 'it hung' } });
  expect([said(facts), said(facts, true)]).toEqual(['failed m2: it hung', 'give m2']);
  expect(titles(facts)).toEqual([expect.stringContaining('restart of etcd on m2 has failed')]);
});

test('with fewer than three voters, long pauses wait for an operator if they can stop a unit', () => {
  const defragment = (usedBytes: number): Traits => ({ due: { work: 'defragment' }, usedBytes });
  for (const servers of [[restart], [restart, {}], [defragment(51e6)]]) {
    const facts = factsOf(servers, leaseBound);
    expect(said(facts)).toMatch(/^unconfirmed m1: .*db.service/);
    expect(titles(facts)).toEqual([expect.stringContaining('etcd on m1 waits')]);
    expect([said(facts, true), said(factsOf(servers))]).toEqual(['give m1', 'give m1']);
    expect(titles(factsOf(servers))).toEqual([]);
  }
  expect(said(factsOf([defragment(50e6)], leaseBound))).toBe('give m1');
  expect(said(factsOf([restart, { ...restart, isLearner: true }], leaseBound))).toBe('give m2');
});

test('work that a server cannot do is a cause, and holds up no other', () => {
  const facts = factsOf([{ due: { work: 'defragment', problem: 'no room' } }, restart, {}]);
  expect(said(facts)).toBe('give m2');
  expect(titles(facts)).toEqual(['The defragmentation of etcd on m1 waits']);
});

test('a report that is left over from a full etcd blocks nothing', () => {
  const due = { work: 'defragment', problem: 'etcd is full', isForAlarm: true } as const;
  expect(said(factsOf([{}, { due }, {}]), true)).toBe('rest');
});
