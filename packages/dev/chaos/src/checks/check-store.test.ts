import { checkAnswers, checkConstraints, checkFence } from './check-store.ts';
import type { StoreChange } from '../evidence.ts';
import { history, unit, wrote } from '../testing/history.ts';
import type { CastUnit } from '../units.ts';

const holder = { role: 'holder', nonce: '2.x' };

describe('I4: constraints at every revision', () => {
  const a = unit({ apart: 'apart' });
  const b = unit({ name: 'b.service', apart: 'apart' });
  const follower = unit({ name: 'b.service', follows: 'a.service' });
  const pinned = unit({ only: { type: 'machine', machine: 1 } });
  const blue = unit({ only: { type: 'metadata', key: 'colour', value: 'blue' } });
  const paint = (revision: number, value: string): StoreChange =>
    wrote(revision, 'machine-settings/id1', { metadata: { colour: value } });

  test.each<[string, CastUnit[], StoreChange[]]>([
    [
      'conflicting units on two machines',
      [a, b],
      [wrote(3, 'assignment/id1/a.service', holder), wrote(4, 'assignment/id2/b.service', holder)],
    ],
    [
      'the other unit was removed in the same transaction',
      [a, b],
      [
        wrote(3, 'assignment/id1/a.service', holder),
        wrote(4, 'assignment/id1/a.service', null),
        wrote(4, 'assignment/id1/b.service', holder),
      ],
    ],
    [
      'the other unit is only a released copy',
      [a, b],
      [
        wrote(3, 'assignment/id1/a.service', { ...holder, role: 'released' }),
        wrote(4, 'assignment/id1/b.service', holder),
      ],
    ],
    [
      'a unit with MachineOf= in one transaction with the other unit',
      [a, follower],
      [wrote(3, 'assignment/id1/b.service', holder), wrote(3, 'assignment/id1/a.service', holder)],
    ],
    [
      'a unit with MachineID= on its machine',
      [pinned],
      [wrote(3, 'assignment/id1/a.service', holder)],
    ],
    [
      'metadata that was valid when the leader decided',
      [blue],
      [paint(2, 'blue'), paint(3, 'red'), wrote(4, 'assignment/id1/a.service', holder)],
    ],
  ])('%s: good', (_, cast, changes) => {
    expect(checkConstraints(history({ cast, changes }))).toEqual([]);
  });

  test.each<[string, CastUnit[], StoreChange[], string]>([
    [
      'conflicting units on one machine',
      [a, b],
      [wrote(3, 'assignment/id1/a.service', holder), wrote(4, 'assignment/id1/b.service', holder)],
      'at revision 4 b.service was put on machine 1, which has a.service',
    ],
    [
      'a unit with MachineOf= alone',
      [a, follower],
      [wrote(3, 'assignment/id2/a.service', holder), wrote(4, 'assignment/id1/b.service', holder)],
      'at revision 4 b.service was put on machine 1, which does not have a.service',
    ],
    [
      'a unit with MachineID= on another machine',
      [pinned],
      [wrote(3, 'assignment/id2/a.service', holder)],
      'at revision 3 a.service was put on machine 2, not 1',
    ],
    [
      'metadata that was replaced long ago',
      [blue],
      [paint(2, 'blue'), paint(3, 'red'), wrote(20, 'assignment/id1/a.service', holder)],
      'at revision 20 a.service was put on machine 1, which had no colour=blue',
    ],
  ])('%s: a violation', (_, cast, changes, text) => {
    expect(checkConstraints(history({ cast, changes }))).toEqual([{ invariant: 'I4', text }]);
  });
});

describe('I5: the fence', () => {
  const leader = wrote(2, 'leader', { machine: 'id1' });
  const byFirst = { role: 'holder', nonce: '2.x' };

  test('the leader writes: good', () => {
    const changes = [leader, wrote(3, 'assignment/id1/a.service', byFirst)];
    expect(checkFence(history({ changes }))).toEqual([]);
  });

  const removing = (fence: number): StoreChange[] => [
    wrote(5, 'assignment/id1/a.service', null),
    wrote(5, 'audit', { withdrawn: [{ unit: 'a.service', machine: 'id1', fence }] }),
  ];

  test('the leader removes: good', () => {
    expect(checkFence(history({ changes: [leader, ...removing(2)] }))).toEqual([]);
  });

  test('a former leader removes: a violation', () => {
    expect(checkFence(history({ changes: [leader, ...removing(1)] }))).toEqual([
      {
        invariant: 'I5',
        text: 'at revision 5 assignment/id1/a.service was removed by the leader since revision 1, while the leader since revision 2 led',
      },
    ]);
  });

  test.each<[string, StoreChange[]]>([
    ['there is a new leader', [wrote(3, 'leader', null), wrote(4, 'leader', { machine: 'id2' })]],
    ['there is no leader', [wrote(3, 'leader', null)]],
  ])('%s: a violation', (_, changes) => {
    const late = wrote(5, 'placement/a.service', byFirst);
    expect(checkFence(history({ changes: [leader, ...changes, late] }))).toEqual([
      {
        invariant: 'I5',
        text: expect.stringMatching(
          /^at revision 5 placement.* by the leader since revision 2, while/,
        ),
      },
    ]);
  });
});

describe('I9: reported assignments', () => {
  test('the number grows, even if the record was deleted: good', () => {
    const changes = [
      wrote(3, 'state/id1/a.service', { answers: 2 }),
      wrote(4, 'state/id1/a.service', null),
      wrote(6, 'state/id1/a.service', { answers: 5 }),
      wrote(7, 'state/id2/a.service', { answers: 3 }),
      // After its boot, the machine has not carried out anything yet.
      wrote(8, 'state/id1/a.service', { answers: 0, bootId: 'another' }),
    ];
    expect(checkAnswers(history({ changes }))).toEqual([]);
  });

  test('a new musterd reports 0 during a job: good, but what follows is still compared', () => {
    const changes = [5, 0, 3].map((answers, i) => wrote(6 + i, 'state/id1/a.service', { answers }));
    const text =
      'at revision 8 machine 1 reported assignment 3 of a.service as carried out, after 5';
    expect(checkAnswers(history({ changes }))).toEqual([{ invariant: 'I9', text }]);
  });

  test('the number decreases: a violation', () => {
    const changes = [
      wrote(6, 'state/id1/a.service', { answers: 5 }),
      wrote(7, 'state/id1/a.service', { answers: 3 }),
    ];
    const text =
      'at revision 7 machine 1 reported assignment 3 of a.service as carried out, after 5';
    expect(checkAnswers(history({ changes }))).toEqual([{ invariant: 'I9', text }]);
  });
});
