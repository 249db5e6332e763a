import { answerOf, noticeNumber } from '../testing/machine-answers.ts';
import { selectRestoreNotice } from './poll-for-restore.ts';

const [first, second] = [noticeNumber(1), noticeNumber(2)];
const followers = [first, second].map((notice) => answerOf({ notice, restore: notice.restore }));

test('the notice of the latest restore counts, if that is later than the own', () => {
  expect(selectRestoreNotice(followers, null)).toBe(second);
  expect(selectRestoreNotice(followers, first.restore)).toBe(second);
  expect(selectRestoreNotice(followers, second.restore)).toBeNull();
});

test('only a server that works already shows that the cluster has lived on', () => {
  const booting = answerOf({ role: 'server' });
  const oldWorker = answerOf({ isStoreWorking: true });
  const restored = answerOf({ role: 'server', isStoreWorking: true, restore: second.restore });
  expect(selectRestoreNotice([...followers, booting, oldWorker, restored], null)).toBe(second);
  expect(
    selectRestoreNotice([...followers, { ...booting, isStoreWorking: true }], null),
  ).toBeNull();
});

test('a restore whose server has joined this store is given up', () => {
  const joined = answerOf({ machine: 's2', role: 'server', restore: first.restore });
  expect(selectRestoreNotice([...followers, joined], first.restore)).toBeNull();
  expect(selectRestoreNotice([...followers, { ...joined, machine: 'x' }], first.restore)).toBe(
    second,
  );
});

test('a restore is also given up for a store that was never restored', () => {
  const stragglers = [answerOf({ notice: first, restore: first.restore })];
  const joined = answerOf({ machine: 's1', role: 'server' });
  expect(selectRestoreNotice([...stragglers, joined], null)).toBeNull();
  // A machine tells a revoked server nothing but its notice, and may have none yet.
  expect(selectRestoreNotice([...stragglers, { ...joined, cluster: null }], null)).toBe(first);
  expect(selectRestoreNotice([...stragglers, { ...joined, notice: first }], null)).toBe(first);
});
