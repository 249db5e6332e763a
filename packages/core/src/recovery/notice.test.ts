import { evaluateRestoreNotice } from './notice.ts';
import type { NoticeReceiverState, RestoreNotice, RestoreNoticeOutcome } from './notice.ts';

const first = { id: 'first', firstRevision: 1000, server: 'a', isForced: false };
const second = { id: 'second', firstRevision: 2000, server: 'b', isForced: false };

function noticeOf(
  restore: RestoreNotice['restore'],
  changes: Partial<RestoreNotice> = {},
): RestoreNotice {
  const revision = (restore?.firstRevision ?? 50) + 10;
  const common = { cluster: 'c', isHeld: restore !== null, servers: ['10.0.0.9'] };
  return { ...common, restore, revision, at: revision, ...changes };
}

const worker: NoticeReceiverState = {
  role: 'worker',
  store: 'lost',
  cluster: 'c',
  restore: null,
  revision: 50,
  notice: null,
  left: null,
};
const forced = noticeOf({ ...first, isForced: true });
const inHold: Partial<NoticeReceiverState> = { restore: second, notice: noticeOf(second) };
const steppedDown: Partial<NoticeReceiverState> = { role: 'server', notice: noticeOf(second) };
const firstAgain = noticeOf(first, { at: 3000 });

test.each<[string, Partial<NoticeReceiverState>, RestoreNotice, RestoreNoticeOutcome]>([
  ['a worker without a store', {}, noticeOf(first), 'follow'],
  ['a server without a store', { role: 'server' }, noticeOf(first), 'step-down'],
  ['a worker whose store works', { store: 'works' }, noticeOf(first), 'two-clusters'],
  [
    'a server whose store works',
    { role: 'server', store: 'works' },
    noticeOf(first),
    'two-clusters',
  ],
  ['a hiccup', { store: 'unsure' }, noticeOf(first), 'unsure'],
  ['--force, for a worker', { store: 'works' }, forced, 'follow'],
  ['--force, for a server', { role: 'server', store: 'works' }, forced, 'step-down'],
  [
    '--new-keys, for a worker',
    { store: 'works' },
    noticeOf({ ...first, isForced: true, hasNewKeys: true }),
    'step-down',
  ],
  ['a higher revision', { revision: 1000 }, noticeOf(first), 'ahead'],
  ['--force against a higher revision', { revision: 1000, store: 'works' }, forced, 'ahead'],
  ['another cluster', { cluster: 'd' }, forced, 'outdated'],
  ['a server that has just joined', { role: 'server', cluster: null }, forced, 'outdated'],
  ['a restore that the operator has left', { left: first }, forced, 'outdated'],

  ['the next restore', { restore: first, notice: noticeOf(first) }, noticeOf(second), 'follow'],
  ['the same notice again', inHold, noticeOf(second), 'outdated'],
  ['an old notice of an earlier restore', inHold, noticeOf(first), 'outdated'],
  ['an old notice of --force', { ...inHold, store: 'works' }, forced, 'two-clusters'],
  ['a notice from before any restore', inHold, noticeOf(null, { at: 3000 }), 'outdated'],
  ['an earlier restore that outlives a held one', inHold, firstAgain, 'follow'],
  ['the same, for a server that has stepped down', steppedDown, firstAgain, 'step-down'],
  ['the same, for the later server', { ...inHold, role: 'server' }, firstAgain, 'outdated'],
  [
    'the same, after --force',
    { restore: second, notice: noticeOf({ ...second, isForced: true }) },
    firstAgain,
    'outdated',
  ],
  ['the same, after the hold', { ...inHold, revision: 2020 }, firstAgain, 'ahead'],
  [
    'the same, for a server that has heard of the end of the hold',
    { role: 'server', notice: noticeOf(second, { isHeld: false }) },
    firstAgain,
    'outdated',
  ],

  ['a new address', {}, noticeOf(null), 'update'],
  ['an address from before what it has seen', { revision: 70 }, noticeOf(null), 'outdated'],
  ['a new address after a restore', inHold, noticeOf(second, { revision: 2011 }), 'update'],
  ['an older address', inHold, noticeOf(second, { revision: 2009 }), 'outdated'],
  [
    'news for a server that has stepped down',
    steppedDown,
    noticeOf(second, { revision: 2011 }),
    'update',
  ],
  ['a notice to hand on', { store: 'works', revision: 70 }, noticeOf(null), 'update'],
])('%s', (_, machine, notice, outcome) => {
  expect(evaluateRestoreNotice(notice, { ...worker, ...machine })).toBe(outcome);
});
