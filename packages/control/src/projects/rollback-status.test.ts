import { isUndoneOnFailure } from './rollback-status.ts';

const backup = { id: 'r', fileHash: null, savedAt: 1, at: 2, server: 'm1', machines: [] };
const project = { name: 'a', revision: 2, written: 2, unwritten: [], done: [1], modRevision: 1 };

test.each([
  [50, true],
  [200, false],
])(
  'after a restore at etcd revision %i, a revision from 100 is undone: %s',
  (firstRevision, isUndone) => {
    const restore = {
      ...backup,
      firstRevision,
      isForced: false,
      hold: 'accepted',
      modRevision: 1,
    } as const;
    const snapshot = { restore, machines: new Map(), leader: null };
    const revision = { number: 2, isAtomic: true, createRevision: 100 } as const;
    expect(isUndoneOnFailure(snapshot, project, revision)).toBe(isUndone);
  },
);
