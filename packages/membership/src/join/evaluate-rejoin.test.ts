import { evaluateRejoin } from './evaluate-rejoin.ts';

const early = { id: 'early', firstRevision: 1000 };
const late = { id: 'late', firstRevision: 2000 };

test.each([
  ['an old server after a restore', [early, 1005], [null, 50, false], 'free'],
  ['a machine that has missed the second restore', [late, 2005], [early, 1500, false], 'free'],
  ['an old majority that works', [early, 1005], [null, 50, true], 'ask'],
  ['the later of two held restores', [early, 1005], [late, 50, true], 'ask'],
  ['a held restore, whose old cluster lives', [null, 60], [early, 50, true], 'ask'],
  ['an old server after a manual restore', [null, 900], [null, 50, false], 'ask'],
  ['a manual restore of a restored cluster', [early, 1900], [early, 1500, false], 'ask'],
  ['a healthy member that is sent to an old server', [null, 60], [early, 1500, true], 'refused'],
  ['the same, while its etcd is down', [null, 60], [early, 1500, false], 'refused'],
  ['one that has worked past the restore', [late, 2900], [early, 2500, false], 'refused'],
] as const)('%s', (_, [restore, revision], [ownRestore, actedOn, isStoreWorking], type) => {
  const own = { restore: ownRestore, revision: actedOn, isStoreWorking };
  expect(evaluateRejoin({ server: '10.0.0.9', restore, revision, own }).type).toBe(type);
});
