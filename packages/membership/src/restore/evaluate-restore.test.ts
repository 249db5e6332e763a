import type { Restore } from '@muster/core/recovery/restore';
import { answerOf, noticeNumber } from '../../../servers/src/testing/machine-answers.ts';
import {
  evaluateRestore,
  highestSeenRevision,
  interpretReport,
  quotaForDatabase,
} from './evaluate-restore.ts';
import type {
  PreRestoreSurvey,
  SurveyedStoreReport,
  RestoreParameters,
} from './evaluate-restore.ts';

const self = { id: 'new', address: '10.0.0.9' };
const other = '10.0.0.1';
const held: Restore = {
  id: 'r1',
  fileHash: 'file',
  firstRevision: 1000,
  savedAt: 0,
  at: 0,
  server: self.id,
  machines: [],
  isForced: false,
  hold: 'held',
  modRevision: 1001,
};

function saying(report: Partial<SurveyedStoreReport>): Pick<PreRestoreSurvey, 'reports'> {
  const worker = { machine: 'w', role: 'worker', generation: 1 } as const;
  const silent = { ...worker, restore: null, revision: 0, isStoreWorking: false, data: null };
  return { reports: new Map([[other, { ...silent, servers: [], machines: [], ...report }]]) };
}
const dataAt = (revision: number) => saying({ data: { revision, raftTerm: 1, raftIndex: 1 } });
const inHold = { ownStore: { restore: held }, ...saying({ isStoreWorking: true, restore: held }) };
const recover = { fileHash: null, ownRevision: 50 };

test.each<[string, Partial<PreRestoreSurvey>, Partial<RestoreParameters>, string]>([
  ['nobody answers', {}, {}, 'free'],
  ['the machines have no store', saying({}), {}, 'free'],
  ['a worker has a store', saying({ isStoreWorking: true }), {}, `works ${other}`],
  ['only etcd answers', { majorities: [other] }, {}, `works ${other}`],
  ['this server has a majority', { ownStore: { restore: null } }, {}, `works ${self.address}`],
  ['--force meets a majority', { majorities: [other] }, { isForced: true }, 'forced'],
  ['another operator was first', { ...inHold, ownStore: null }, {}, `works ${other}`],
  ['it is repeated in the hold', inHold, {}, 'done'],
  [
    'it is repeated after the hold',
    { ownStore: { restore: { ...held, hold: 'over' } } },
    {},
    `works ${self.address}`,
  ],
  ['another file replaces one that is held', inHold, { fileHash: 'newer' }, 'free'],
  ['it is repeated with --force', inHold, { isForced: true }, 'free'],
  ['it is repeated with --new-keys', inHold, { hasNewKeys: true }, 'free'],
  [
    '--new-keys is repeated',
    { ownStore: { restore: { ...held, hasNewKeys: true } } },
    { hasNewKeys: true },
    'done',
  ],
  ['a machine is ahead of the held one', { ...inHold, ...saying({ revision: 1000 }) }, {}, 'free'],
  ['recover meets a held restore', inHold, recover, `works ${self.address}`],
  ['recover is repeated', { ownStore: { restore: { ...held, fileHash: null } } }, recover, 'done'],
  ['a server has newer data', dataAt(51), recover, `newer ${other}`],
  ['a server has the same data', dataAt(50), recover, 'free'],
  ['--force meets newer data', dataAt(51), { ...recover, isForced: true }, 'forced'],
  ['a backup is older than a server', dataAt(51), {}, 'free'],
])('%s', (_, survey, attempt, expected) => {
  const verdict = evaluateRestore(
    { reports: new Map(), majorities: [], ownStore: null, ...survey },
    { self, fileHash: 'file', isForced: false, ownRevision: null, ...attempt },
  );
  expect(Object.values(verdict).join(' ')).toBe(expected);
});

test('a machine cannot push the revision to where numbers are inexact', () => {
  expect(highestSeenRevision(saying({ revision: Number.MAX_SAFE_INTEGER }))).toBe(0);
});

test('a restored database does not begin as a full one', () => {
  expect([1, 1.9, 5].map((size) => quotaForDatabase(size, 2))).toEqual([2, 4, 8]);
});

test('a machine that takes this server for revoked has a working cluster', () => {
  const attempt = { self, fileHash: 'other', isForced: false, ownRevision: null };
  const verdict = (report: Parameters<typeof answerOf>[0], restore: Restore | null = null) => {
    const reports = new Map([[other, interpretReport(answerOf(report))]]);
    return evaluateRestore({ reports, majorities: [], ownStore: restore && { restore } }, attempt)
      .type;
  };
  expect(verdict({})).toBe('free');
  expect(verdict({ cluster: null })).toBe('works');
  expect(verdict({ cluster: null, notice: noticeNumber(1) }, held)).toBe('free');
});
