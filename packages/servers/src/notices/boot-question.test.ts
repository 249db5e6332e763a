import { answerOf, noticeNumber } from '../testing/machine-answers.ts';
import { noticeAmong } from './boot-question.ts';

const [first, second] = [noticeNumber(1), noticeNumber(2)];
const followers = [first, second].map((notice) => answerOf({ notice, restore: notice.restore }));

test('the notice of the latest restore counts, if that is later than the own', () => {
  expect(noticeAmong(followers, null)).toBe(second);
  expect(noticeAmong(followers, first.restore)).toBe(second);
  expect(noticeAmong(followers, second.restore)).toBeNull();
});

test('only a server that works already shows that the cluster has lived on', () => {
  const booting = answerOf({ role: 'server' });
  const oldWorker = answerOf({ isStoreWorking: true });
  const restored = answerOf({ role: 'server', isStoreWorking: true, restore: second.restore });
  expect(noticeAmong([...followers, booting, oldWorker, restored], null)).toBe(second);
  expect(noticeAmong([...followers, { ...booting, isStoreWorking: true }], null)).toBeNull();
});

test('a restore whose server has joined this store is given up', () => {
  const joined = answerOf({ machine: 's2', role: 'server', restore: first.restore });
  expect(noticeAmong([...followers, joined], first.restore)).toBeNull();
  expect(noticeAmong([...followers, { ...joined, machine: 'x' }], first.restore)).toBe(second);
});

test('a restore is also given up for a store that was never restored', () => {
  const stragglers = [answerOf({ notice: first, restore: first.restore })];
  const joined = answerOf({ machine: 's1', role: 'server' });
  expect(noticeAmong([...stragglers, joined], null)).toBeNull();
  // A machine tells a revoked server nothing but its notice, and may have none yet.
  expect(noticeAmong([...stragglers, { ...joined, cluster: null }], null)).toBe(first);
  expect(noticeAmong([...stragglers, { ...joined, notice: first }], null)).toBe(first);
});
