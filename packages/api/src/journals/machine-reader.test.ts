import { journalGapLine } from './machine-reader.ts';

// A request with `resume` can name this many, and an exception in a reader would end musterd.
test('reports a machine with more units than a call can have arguments', () => {
  const stays = new Map(Array.from({ length: 200_000 }, (_, i) => [`${i}.service`, i] as const));
  expect(journalGapLine('m1', stays, { code: 'too-many-units', message: '' })).toMatchObject({
    units: ['199999.service'],
    leftAt: 199_999,
  });
});
