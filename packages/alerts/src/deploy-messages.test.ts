import type { AlertState } from '@muster/core/model/notify';
import type { Project, ProjectRevision } from '@muster/core/model/project';
import { encodeNotified, parseNotified } from '../../registry/src/records/notify-codec.ts';
import { queueDeployMessages } from './deploy-messages.ts';
import { emptyAlertState } from './plan-changes.ts';
import { formatAlertBody } from './sender.ts';

type Records = Parameters<typeof queueDeployMessages>[1];

/** Revision N of shop was stored at the etcd revision 10 N. Messages were turned on at 15. */
function cluster(done: number[], more: Partial<ProjectRevision> = {}): Records {
  const revisions = done.map((number) => {
    const origin = { by: 'kim', commit: `abc000${number}` };
    const units = new Map([['web.service', {}]]);
    const fields = { project: 'shop', number, createRevision: 10 * number, origin, units, ...more };
    return [number, fields as ProjectRevision] as const;
  });
  const project = { name: 'shop', revision: done.at(-1) ?? 1, done } as unknown as Project;
  return {
    revision: 99,
    restore: null,
    notify: { deploysAfter: 15 } as Records['notify'],
    projects: new Map([['shop', project]]),
    projectRevisions: new Map([['shop', new Map(revisions)]]),
  };
}

/** Returns what the next leader reads once the queue is delivered. */
function stored(record: AlertState): AlertState {
  const value = encodeNotified({ ...record, unsent: [] }, 'nonce');
  const read = parseNotified({ value, modRevision: 1 } as Parameters<typeof parseNotified>[0]);
  if (read.type !== 'parsed') throw new Error('the record is damaged');
  return read.record;
}

test('each deploy since the setting is announced once, also by another leader', () => {
  const first = queueDeployMessages(emptyAlertState, cluster([1, 2, 4]), 0);
  expect(formatAlertBody('live', first, 'text')).toBe(
    'Deployed: shop, revision 2, from abc0002\nDeployed: shop, revision 4, from abc0004\n',
  );
  const next = stored(first);
  expect(queueDeployMessages(next, cluster([1, 2, 4]), 0)).toBe(next);
  expect(queueDeployMessages(next, cluster([2, 4, 5]), 0).unsent).toHaveLength(1);
});

test('a project that is created again is announced again', () => {
  const before = stored(queueDeployMessages(emptyAlertState, cluster([4]), 0));
  const again = cluster([1], { createRevision: 90 });
  expect(queueDeployMessages(before, again, 0).unsent).toHaveLength(1);
});

test.each<[string, Records]>([
  ['an undo', cluster([2], { restores: 1 })],
  ['a destruction', cluster([2], { units: new Map() })],
  [
    'a restored revision',
    { ...cluster([2]), restore: { firstRevision: 50 } as Records['restore'] },
  ],
  ['a deploy without the setting', { ...cluster([2]), notify: {} as Records['notify'] }],
])('%s is not announced', (_, records) => {
  expect(queueDeployMessages(emptyAlertState, records, 0)).toBe(emptyAlertState);
});
