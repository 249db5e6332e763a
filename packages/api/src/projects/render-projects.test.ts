import type { ClusterSnapshot, Project, ProjectRevision } from '@muster/core';
import { isUndoneOnFailure } from './render-projects.ts';

test.each([
  [50, true],
  [200, false],
])('after a restore at etcd revision %i, a revision from 100 is undone: %s', (first, isUndone) => {
  const snapshot = { restore: { firstRevision: first }, machines: new Map(), leader: null };
  const project = { revision: 2, done: [1] } as unknown as Project;
  const revision = { number: 2, isAtomic: true, createRevision: 100 } as ProjectRevision;
  expect(isUndoneOnFailure(snapshot as unknown as ClusterSnapshot, project, revision)).toBe(
    isUndone,
  );
});
