import { checkFailovers, checkSurvivors } from './check-losses.ts';
import { countsOf } from '../counts.ts';
import type { Election, Evidence } from '../evidence.ts';
import { lossFaults } from '../faults/fault.ts';
import type { Loss, PastFault } from '../faults/fault.ts';
import { history, ran, requested, unit, wrote } from '../testing/history.ts';

/** Returns the loss of machine 1 from 20 s until a time in seconds. */
function loss(kind: Loss['kind'] = 'cut', until = 50): PastFault {
  return {
    fault: { kind, machine: 1, forMs: (until - 20) * 1000 },
    from: 19_800,
    until: until * 1000 + 200,
    lost: { from: 20_000, until: until * 1000 },
  };
}

function elected(term: number, member: number, seconds: number): Election {
  return { term, member, seenAt: seconds * 1000 };
}

/** Returns evidence in which machine 1 is lost at 20 s, while member 2 leads etcd. */
function lost(parts: Partial<Evidence>): Evidence {
  return history({ shape: 'installed', faults: [loss()], elections: [elected(2, 2, 0)], ...parts });
}

/** The unit of machine 1 starts on machine 2 this many seconds after the loss. */
function movedAfter(seconds: number): Partial<Evidence> {
  return { processes: [ran(1, [0, 51]), ran(2, [20 + seconds, null])] };
}

const led = { elections: [elected(2, 1, 0), elected(3, 2, 22)] };
const exclusive = { cast: [unit({ kind: 'exclusive' })] };

describe('F1: failovers', () => {
  test.each<[string, Partial<Evidence>, number]>([
    ['a server that does not lead', {}, 10],
    ['the leader of etcd', led, 13],
    ['the leader, with two elections', { elections: [elected(2, 1, 0), elected(4, 2, 24)] }, 13],
    ['the leader, with three elections', { elections: [elected(2, 1, 0), elected(5, 2, 24)] }, 15],
    [
      'the leader, with an election after its return',
      { elections: [...led.elections, elected(4, 3, 52)] },
      13,
    ],
    [
      'a machine that has only the number of the leading member',
      { shape: 'own-etcd', elections: [elected(2, 1, 0)] },
      10,
    ],
    ['OnPartition=stop', exclusive, 20],
    ['OnPartition=stop on the leader of etcd', { ...led, ...exclusive }, 23],
  ])('%s', (_, parts, bound) => {
    expect(checkFailovers(lost({ ...parts, ...movedAfter(bound) }))).toEqual([]);
    expect(checkFailovers(lost({ ...parts, ...movedAfter(bound + 0.1) }))).toEqual([
      { invariant: 'F1', text: expect.stringContaining(`the bound is ${bound} s`) },
    ]);
  });

  test.each(lossFaults)('a unit that never comes after a %s is noticed', (kind) => {
    const evidence = lost({ faults: [loss(kind)], processes: [ran(1, [0, 51])] });
    expect(checkFailovers(evidence)).toEqual([
      { invariant: 'F1', text: expect.stringContaining('a.service did not run elsewhere') },
    ]);
  });

  test('a power cut counts from the end of the processes, if the lab confirms it later', () => {
    const processes = [ran(1, [0, 19.9]), ran(2, [29.95, null])];
    expect(checkFailovers(lost({ faults: [loss('power-cut')], processes }))).toHaveLength(1);
  });

  const kill = (seconds: number): PastFault => ({
    fault: { kind: 'musterd-kill', machine: 3 },
    from: seconds * 1000,
    until: seconds * 1000,
  });
  const stop = { action: 'stop', unit: 'a.service' } as const;

  test.each<[string, Partial<Evidence>]>([
    ['another fault shortly before', { faults: [kill(12), loss()] }],
    ['another fault meanwhile', { faults: [kill(25), loss()] }],
    [
      'an election that the loss has not caused',
      { elections: [elected(2, 2, 0), elected(3, 3, 25)] },
    ],
    ['a machine that is back before the bound', { faults: [loss('cut', 29)] }],
    ['a request for the unit', { requests: [requested(stop)] }],
    ['a drain', { requests: [requested({ action: 'drain', machine: 3 })] }],
    [
      'a unit that is bound to the machine',
      { cast: [unit({ only: { type: 'machine', machine: 1 } })] },
    ],
    ['a global unit', { cast: [unit({ kind: 'everywhere' })] }],
  ])('nothing is promised with %s', (_, parts) => {
    expect(checkFailovers(lost({ ...movedAfter(15), ...parts }))).toEqual([]);
  });

  test.each<[string, Partial<Evidence>]>([
    ['a fault long before', { faults: [kill(5), loss()] }],
    ['a refused request', { requests: [requested(stop, { outcome: 'refused' })] }],
    ['a request for another unit', { requests: [requested({ ...stop, unit: 'b.service' })] }],
    ['a request after the bound', { requests: [requested(stop, { askedAt: 31_000 })] }],
  ])('%s is no excuse', (_, parts) => {
    expect(checkFailovers(lost({ ...movedAfter(15), ...parts }))).toHaveLength(1);
  });

  test('the counts name the number of losses and the slowest failover', () => {
    const other = { unit: 'b.service' };
    const evidence = lost({
      ...led,
      cast: [unit(), unit({ name: 'b.service' })],
      processes: [
        ran(1, [0, 51]),
        ran(2, [31, null]),
        ran(1, [0, 51], other),
        ran(3, [31.5, null], other),
      ],
    });
    expect(countsOf(evidence).slice(-2)).toEqual([
      '1 undisturbed losses were checked: cut 1',
      '  1 of the leader of etcd with 2 units: the slowest took 11.50 s, its bound is 13 s',
    ]);
  });
});

describe('F2: the other machines', () => {
  const present = wrote(1, 'machine/id2', {});
  const split = { elections: [elected(2, 1, 0), elected(4, 2, 23.5)] };

  test.each<[string, Partial<Evidence>, string]>([
    ['a unit ends', { processes: [ran(2, [0, 24])] }, 'a.service ended on machine 2 after 4.00 s'],
    [
      'a unit with OnPartition=stop ends',
      { ...exclusive, processes: [ran(2, [0, 24])] },
      'ended on machine 2',
    ],
    [
      'it ends in a single election',
      { ...exclusive, ...led, processes: [ran(2, [0, 24])] },
      'ended',
    ],
    [
      'it ends in one split vote',
      { ...exclusive, ...split, processes: [ran(2, [0, 24])] },
      'ended',
    ],
    ['an ordinary unit ends in a split vote', { ...split, processes: [ran(2, [0, 24])] }, 'ended'],
    [
      'a unit ends when the machine returns',
      { processes: [ran(2, [28, 53])] },
      'ended on machine 2',
    ],
    [
      'a presence is deleted',
      { changes: [present, wrote(30, 'machine/id2', null)] },
      'machine 2 lost its lease after 10.00 s',
    ],
    [
      'a presence is deleted when the machine returns',
      { changes: [present, wrote(55, 'machine/id2', null)] },
      'machine 2 lost its lease',
    ],
  ])('%s: noticed', (_, parts, text) => {
    expect(checkSurvivors(lost(parts))).toEqual([
      { invariant: 'F2', text: expect.stringContaining(text) },
    ]);
  });

  const later: PastFault = {
    fault: { kind: 'lease-lost', machine: 2 },
    from: 60_000,
    until: 60_100,
  };

  test.each<[string, Partial<Evidence>]>([
    ['the old copy ends on the lost machine', movedAfter(9)],
    [
      'a unit with OnPartition=stop ends in a split vote of an external etcd',
      { ...exclusive, ...split, shape: 'own-etcd', processes: [ran(2, [0, 24])] },
    ],
    [
      'it ends in two split votes',
      {
        ...exclusive,
        elections: [elected(2, 1, 0), elected(5, 2, 23.5)],
        processes: [ran(2, [0, 24])],
      },
    ],
    [
      'the lost machine loses its lease',
      { changes: [{ ...present, key: 'machine/id1' }, wrote(28, 'machine/id1', null)] },
    ],
    ['a presence is written again', { changes: [present, wrote(30, 'machine/id2', {})] }],
    [
      'a unit ends on request',
      {
        processes: [ran(2, [0, 24])],
        requests: [requested({ action: 'restart', unit: 'a.service' })],
      },
    ],
    [
      'a unit ends by itself',
      { cast: [unit({ kind: 'restless' })], processes: [ran(2, [20, 24])] },
    ],
    [
      'a later fault ends a lease',
      { faults: [loss(), later], changes: [present, wrote(61, 'machine/id2', null)] },
    ],
  ])('%s: good', (_, parts) => {
    expect(checkSurvivors(lost(parts))).toEqual([]);
  });
});
