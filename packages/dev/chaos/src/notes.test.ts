import { parseNotes } from './notes.ts';

test('an incomplete line, as after a power cut, is ignored', () => {
  const text = 'begin a.service 74 12.34 27.\nend a.service 74 16.40 .\nbegin b.service 80 17.00 2';
  const common = { unit: 'a.service', machine: 2, innerPid: 74 };
  expect(parseNotes(text, 2)).toEqual([
    { what: 'begin', ...common, at: 12_340, epoch: 27 },
    { what: 'end', ...common, at: 16_400 },
  ]);
});
