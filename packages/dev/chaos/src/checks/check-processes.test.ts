import { checkCopies, checkEnds, checkOnce } from './check-processes.ts';
import type { Evidence } from '../evidence.ts';
import type { Fault, PastFault } from '../faults/fault.ts';
import { requested, history, ran, unit, wrote } from '../testing/history.ts';

/** Returns a fault between two times, in seconds. */
function during(from: number, until: number, fault: Fault): PastFault {
  return { fault, from: from * 1000, until: until * 1000 };
}

const cut = during(10, 30, { kind: 'cut', machine: 1, forMs: 20_000 });
const exclusive = [unit({ kind: 'exclusive' })];

describe('I1: copies', () => {
  const stopped = during(12, 30, { kind: 'musterd-stop', machine: 1, forMs: 18_000 });
  test.each<[string, Partial<Evidence>]>([
    ['one after the other', { processes: [ran(1, [0, 20]), ran(2, [20, null])] }],
    ['two on one machine during a restart', { processes: [ran(1, [0, 20]), ran(1, [19, null])] }],
    [
      'a second one while the first machine is unreachable',
      { faults: [cut], processes: [ran(1, [0, 35]), ran(2, [20, null])] },
    ],
    [
      'a second one after the first machine lost its lease',
      {
        faults: [during(19, 19.1, { kind: 'lease-lost', machine: 1 })],
        processes: [ran(1, [0, 35]), ran(2, [20, null])],
      },
    ],
    [
      'a second one after musterd was stopped while etcd was unavailable',
      {
        faults: [during(10, 17, { kind: 'etcd-away', forMs: 7_000 }), stopped],
        processes: [ran(1, [0, 35]), ran(2, [20, null])],
      },
    ],
    [
      'a global unit on all machines',
      { cast: [unit({ kind: 'everywhere' })], processes: [ran(1, [0, null]), ran(2, [0, null])] },
    ],
    [
      'an exclusive unit on another machine after the first copy was last seen',
      { cast: exclusive, faults: [cut], processes: [ran(1, [0, 15]), ran(2, [15, null])] },
    ],
  ])('%s: good', (_, parts) => {
    expect(checkCopies(history(parts))).toEqual([]);
  });

  const twice = [ran(1, [0, 35]), ran(2, [20, null])];
  test.each<[string, Partial<Evidence>]>([
    ['there was no fault', { processes: twice }],
    [
      'an exclusive unit, even during a fault',
      { cast: exclusive, faults: [cut], processes: twice },
    ],
    [
      'an exclusive unit whose machine lost its lease',
      {
        cast: exclusive,
        faults: [during(19, 19.1, { kind: 'lease-lost', machine: 1 })],
        processes: twice,
      },
    ],
    [
      'another machine had the fault',
      { faults: [during(10, 30, { kind: 'cut', machine: 3, forMs: 20_000 })], processes: twice },
    ],
    [
      'the fault came later',
      { faults: [during(25, 30, { kind: 'cut', machine: 1, forMs: 20_000 })], processes: twice },
    ],
    [
      'the fault was shorter than a lease',
      { faults: [during(19, 20, { kind: 'cut', machine: 1, forMs: 1000 })], processes: twice },
    ],
    [
      'only etcd was unavailable',
      { faults: [during(5, 30, { kind: 'etcd-away', forMs: 25_000 })], processes: twice },
    ],
    [
      'musterd was stopped after etcd was available again',
      {
        faults: [during(5, 8, { kind: 'etcd-away', forMs: 3_000 }), stopped],
        processes: twice,
      },
    ],
    [
      'the machine had a power cut, and started the unit again afterwards',
      {
        faults: [during(1, 19, { kind: 'power-cut', machine: 1, forMs: 18_000 })],
        processes: twice,
      },
    ],
  ])('%s: a violation', (_, parts) => {
    expect(checkCopies(history(parts))).toEqual([
      {
        invariant: 'I1',
        text: expect.stringMatching(
          /on machines 1 and 2 at the same time, from 20.00 s to 34.90 s/,
        ),
      },
    ]);
  });
});

describe('I2 and I3: ends', () => {
  const ended = ran(1, [0, 40]);
  const inTheRoundBefore: Partial<Evidence> = {
    rounds: [
      { number: 1, from: 0, until: 30_000, unsettled: [] },
      { number: 2, from: 30_000, until: 100_000, unsettled: [] },
    ],
    processes: [ended],
    requests: [requested({ action: 'restart', unit: 'a.service' }, { outcome: 'unknown' })],
  };
  test.each<[string, Partial<Evidence>]>([
    ['the process still runs', { processes: [ran(1, [0, null])] }],
    [
      'a client stopped the unit',
      { processes: [ended], requests: [requested({ action: 'stop', unit: 'a.service' })] },
    ],
    [
      'a client restarted the unit, but got no answer',
      {
        processes: [ended],
        requests: [requested({ action: 'restart', unit: 'a.service' }, { outcome: 'unknown' })],
      },
    ],
    [
      'a request of the last round was stored late',
      {
        ...inTheRoundBefore,
        changes: [wrote(38, 'unit/a.service', { origin: { by: 'r1@chaos-1' } })],
      },
    ],
    [
      'its machine lost its power',
      {
        processes: [ended],
        faults: [during(39.5, 60, { kind: 'power-cut', machine: 1, forMs: 20_000 })],
      },
    ],
    [
      'the program logged that it ended by itself',
      {
        processes: [ended],
        notes: [
          { what: 'end', unit: 'a.service', machine: 1, innerPid: ended.innerPid, at: 39_950 },
        ],
      },
    ],
    [
      'another copy was started while the machine was unreachable, and runs',
      { processes: [ended, ran(2, [22, null])], faults: [cut] },
    ],
    [
      'the other copy was started shortly before the process was missing',
      { processes: [ended, ran(2, [39.95, null])], faults: [cut] },
    ],
    [
      'an exclusive unit while etcd was unavailable',
      {
        cast: exclusive,
        processes: [ended],
        faults: [during(35, 50, { kind: 'etcd-away', forMs: 15_000 })],
      },
    ],
    [
      'the unit in its MachineOf= was stopped',
      {
        cast: [unit({ follows: 'b.service' })],
        processes: [ended],
        requests: [requested({ action: 'stop', unit: 'b.service' })],
      },
    ],
    [
      'the metadata that it requires was changed',
      {
        cast: [unit({ only: { type: 'metadata', key: 'colour', value: 'blue' } })],
        processes: [ended],
        requests: [requested({ action: 'metadata', machine: 1, key: 'colour', value: 'red' })],
      },
    ],
  ])('%s: good', (_, parts) => {
    expect(checkEnds(history(parts))).toEqual([]);
  });

  test.each<[string, Partial<Evidence>, string, RegExp]>([
    ['there was no fault', {}, 'I2', /without a reason: there was no fault/],
    [
      'etcd was unavailable',
      { faults: [during(10, 60, { kind: 'etcd-away', forMs: 50_000 })] },
      'I2',
      /there was only etcd-away for 50.0 s/,
    ],
    [
      'musterd was killed',
      { faults: [during(10, 11, { kind: 'musterd-kill', machine: 1 })] },
      'I2',
      /musterd-kill of machine 1/,
    ],
    [
      'another machine lost its power',
      { faults: [during(30, 60, { kind: 'power-cut', machine: 2, forMs: 30_000 })] },
      'I2',
      /ended at 40.00 s/,
    ],
    [
      'the request was about another unit',
      { requests: [requested({ action: 'stop', unit: 'b.service' })] },
      'I2',
      /without a reason/,
    ],
    ['the request of the last round was never stored', inTheRoundBefore, 'I2', /without a reason/],
    [
      'the request was stored in the last round',
      {
        ...inTheRoundBefore,
        changes: [wrote(11, 'unit/a.service', { origin: { by: 'r1@chaos-1' } })],
      },
      'I2',
      /without a reason/,
    ],
    [
      'the request was refused',
      { requests: [requested({ action: 'stop', unit: 'a.service' }, { outcome: 'refused' })] },
      'I2',
      /without a reason/,
    ],
    [
      'the request came later',
      { requests: [requested({ action: 'stop', unit: 'a.service' }, { askedAt: 41_000 })] },
      'I2',
      /without a reason/,
    ],
    [
      'the machine was back, and no other copy ran',
      { faults: [cut] },
      'I3',
      /after cut of machine 1/,
    ],
    [
      'the other copy was started after the end of the process',
      { processes: [ended, ran(2, [40.1, null])], faults: [cut] },
      'I3',
      /after cut of machine 1/,
    ],
    [
      'a pinned unit after a short fault',
      { cast: [unit({ kind: 'pinned' })], faults: [cut] },
      'I2',
      /cut of machine 1/,
    ],
    [
      'an exclusive unit because of a fault of another machine',
      { cast: exclusive, faults: [during(30, 45, { kind: 'cut', machine: 2, forMs: 15_000 })] },
      'I2',
      /only cut of machine 2/,
    ],
  ])('%s: a violation', (_, parts, invariant, text) => {
    const evidence = history({ processes: [ended], ...parts });
    expect(checkEnds(evidence)).toEqual([{ invariant, text: expect.stringMatching(text) }]);
  });

  test('the other copy had already ended: a violation', () => {
    const processes = [ran(1, [0, 40]), ran(2, [22, 30])];
    const requests = [
      requested({ action: 'stop', unit: 'a.service' }, { askedAt: 29_000, round: 2 }),
    ];
    const found = checkEnds(history({ processes, faults: [cut], requests }));
    expect(found.map(({ invariant }) => invariant)).toContain('I3');
  });
});

describe('I2: oneshots', () => {
  const once = [unit({ kind: 'once' })];
  const began = (at: number) => ({
    what: 'begin' as const,
    unit: 'a.service',
    machine: 1,
    innerPid: at,
    at,
  });

  test('a oneshot runs once for each request', () => {
    const requests = [requested({ action: 'restart', unit: 'a.service' })];
    expect(checkOnce(history({ cast: once, requests, notes: [began(10_200)] }))).toEqual([]);
  });

  test('a oneshot that runs again after a restart of musterd is a violation', () => {
    const faults = [during(10, 11, { kind: 'musterd-kill', machine: 1 })];
    const found = checkOnce(history({ cast: once, faults, notes: [began(10_200)] }));
    expect(found).toEqual([{ invariant: 'I2', text: expect.stringContaining('ran 1 times') }]);
  });
});

describe('drains and moves', () => {
  const drained = [requested({ action: 'drain', machine: 1 })];

  test('an old copy may end when the new one runs', () => {
    const moved = history({ requests: drained, processes: [ran(1, [0, 25]), ran(2, [20, null])] });
    expect([...checkCopies(moved), ...checkEnds(moved)]).toEqual([]);
  });

  test.each([
    ['is a reason if it was stored in this round', 'r1', [15], []],
    ['is no reason if it was never stored', 'r1', [], ['I1', 'I2']],
    ['is no reason if it was stored in its own round', 'r1', [11, 15], ['I1', 'I2']],
    ['is no reason if it was stored afterwards', 'r1', [90], ['I1', 'I2']],
    ['is no reason if another one was stored', 'r2', [15], ['I1', 'I2']],
  ])('an unanswered drain of the last round %s', (_, id, storedAt, violated) => {
    const task = { type: 'drain', origin: { by: `${id}@chaos-1` } };
    const moved = history({
      rounds: [
        { number: 1, from: 0, until: 12_000, unsettled: [] },
        { number: 2, from: 12_000, until: 100_000, unsettled: [] },
      ],
      requests: [requested({ action: 'drain', machine: 1 }, { outcome: 'unknown' })],
      changes: storedAt.map((second) => wrote(second, 'maintenance/id1', { task })),
      processes: [ran(1, [0, 25]), ran(2, [20, null])],
    });
    const found = [...checkCopies(moved), ...checkEnds(moved)];
    expect(found.map(({ invariant }) => invariant)).toEqual(violated);
  });

  test('an old copy that ends before the new one runs is noticed', () => {
    const moved = history({ requests: drained, processes: [ran(1, [0, 20]), ran(2, [25, null])] });
    expect(checkEnds(moved)).toMatchObject([{ invariant: 'I2' }]);
  });
});

describe('a machine that hangs as a whole', () => {
  const faults = [during(10, 40, { kind: 'hang', machine: 1, forMs: 30_000 })];

  test('its exclusive unit may have a second copy until a second after it continues', () => {
    const endingAt = (seconds: number): Evidence =>
      history({ cast: exclusive, faults, processes: [ran(1, [0, seconds]), ran(2, [28, null])] });
    expect(checkCopies(endingAt(41))).toEqual([]);
    expect(checkCopies(endingAt(41.5))).toHaveLength(1);
  });

  test('its other units end only when another copy runs', () => {
    expect(checkEnds(history({ faults, processes: [ran(1, [0, 41])] }))).toEqual([
      expect.objectContaining({ invariant: 'I3' }),
    ]);
  });
});

describe('servers take their member of etcd with them', () => {
  const hang = (machine: number, from: number): PastFault =>
    during(from, from + 10, { kind: 'hang', machine, forMs: 10_000 });
  const stopped = { cast: exclusive, processes: [ran(5, [0, 45])] };

  test('two lost servers are an outage, in which exclusive units stop everywhere', () => {
    expect(
      checkEnds(history({ ...stopped, shape: 'installed', faults: [cut, hang(2, 25)] })),
    ).toEqual([]);
  });

  test.each<[string, Partial<Evidence>]>([
    ['one server', { faults: [cut] }],
    ['a server and a worker', { faults: [cut, hang(4, 25)] }],
    ['two servers, one after the other', { faults: [cut, hang(2, 34)] }],
    ['two machines with etcd beside them', { shape: 'own-etcd', faults: [cut, hang(2, 25)] }],
  ])('the loss of %s is no outage', (_, parts) => {
    expect(checkEnds(history({ ...stopped, shape: 'installed', ...parts }))).toEqual([
      expect.objectContaining({ invariant: 'I2' }),
    ]);
  });

  test('a musterd that is stopped during such an outage cannot keep its units', () => {
    const stop = during(26, 40, { kind: 'musterd-stop', machine: 4, forMs: 14_000 });
    const twice = { shape: 'installed' as const, processes: [ran(4, [0, 42]), ran(5, [39, null])] };
    expect(checkCopies(history({ ...twice, faults: [cut, hang(2, 25), stop] }))).toEqual([]);
    expect(checkCopies(history({ ...twice, faults: [cut, stop] }))).toHaveLength(1);
  });
});
