import { checkpoint } from '../contract/checkpoint-store.contract.ts';
import { parseCheckpoint } from './checkpoint-store.ts';

test('the revisions of credentials outlive musterd, so that the next one restarts nothing', () => {
  const revisions = { credentialRevision: 8, providedRevision: 9 };
  const begins = { hash: 'h', restarts: 0, ...revisions };
  const saved = checkpoint('a.service', { ...revisions, pending: 'start', begins });
  expect(parseCheckpoint(JSON.stringify(saved))).toEqual({ type: 'parsed', record: saved });
});

test.each(['', '0123abcd'])('the run before a pending restart outlives musterd: %j', (after) => {
  const begins = { hash: 'h', restarts: 0, after };
  const saved = checkpoint('a.service', { pending: 'restart', begins });
  expect(parseCheckpoint(JSON.stringify(saved))).toEqual({ type: 'parsed', record: saved });
});

test('the files that a run has mounted outlive musterd', () => {
  const active = { invocationId: 'a', since: 1, mounted: { '/store/a': '1:2', '/store/b': '' } };
  const saved = checkpoint('a.service', { note: { active } });
  expect(parseCheckpoint(JSON.stringify(saved))).toEqual({ type: 'parsed', record: saved });
});
