import { nextMachineHistory } from './left-machines.ts';

const left = ['a', 'b', 'c', 'd'].map((machine, at) => ({ machine, at }));
const machines = [
  { machine: 'e', role: 'holder' },
  { machine: 'f', role: 'successor' },
] as const;
const stored = { unit: 'web.service', machines, left, modRevision: 1 };

test('keeps the last four machines with their times, and no successor', () => {
  expect(nextMachineHistory(stored, machines)).toEqual(left);
  expect(nextMachineHistory(stored, [])).toEqual([...left.slice(1), { machine: 'e' }]);
});

test('forgets a machine to which the unit comes back', () => {
  expect(nextMachineHistory(stored, [{ machine: 'd', role: 'holder' }])).toEqual([
    ...left.slice(0, 3),
    { machine: 'e' },
  ]);
});

test('a return to old data ends the notes of the machines in between', () => {
  const data = { paths: ['/var/lib/db'] };
  const left = ['a', 'b', 'c'].map((machine) => ({ machine, data }));
  const unplaced = { unit: 'db.service', machines: [], left, modRevision: 1 };
  expect(nextMachineHistory(unplaced, [{ machine: 'b', role: 'holder' }])).toEqual([
    { machine: 'a', data },
    { machine: 'c' },
  ]);
});
