import { CheckerFixture } from './checker-fixture.ts';

const data = 'data@1.service';

test.each<[string, Readonly<Record<string, object>>, boolean]>([
  ['no request', {}, true],
  ['a home that the leader has written', { [`home/${data}`]: { machine: 'm2' } }, true],
  ['an accepted loss', { 'loss/m1': { isForgotten: false } }, true],
  ['the forgetting of another machine', { 'loss/m3': { isForgotten: true } }, true],
  ['a move to another machine', { [`home/${data}`]: { machine: 'm3', origin: {} } }, true],
  ['forget', { 'loss/m1': { isForgotten: true } }, false],
  ['move', { [`home/${data}`]: { machine: 'm2', origin: {} } }, false],
])('H1: a destroyed sticky unit comes to a second machine after %s', (_, records, isViolation) => {
  const planted = new CheckerFixture();
  planted.running('m1', data);
  planted.commit({ [`unit/${data}`]: null, [`assignment/m1/${data}`]: null, ...records });
  planted.submit(data);
  planted.assign('m2', data);
  expect(planted.seen()).toEqual(isViolation ? ['H1'] : []);
});
