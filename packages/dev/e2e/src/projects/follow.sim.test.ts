import { findClusterProblems } from '@muster/control/problems/find-problems';
import { undoFailedRevisions } from '@muster/control/projects/atomic-undo';
import { renderProjects, renderRevisions } from '@muster/control/projects/render-projects';
import { recordProjectSource, removeProjectSource } from '@muster/control/projects/write-source';
import { isCommitUndone } from '@muster/core/projects/commit-fate';
import { describeFollowedSource } from '@muster/core/status/follow-phrase';
import type { ProjectSourceRequest } from '@muster/protocol/bodies';
import { createExplainer } from '@muster/scheduler/explain/explainer';
import { nextSyncNotes } from '../../../../musterctl/deploy/src/projects/follow-notes.ts';
import type { ChangeByHand } from '../../../../musterctl/deploy/src/projects/follow-notes.ts';
import {
  assertOnlySync,
  recordSource,
} from '../../../../musterctl/deploy/src/sync/record-source.ts';
import { ProjectCluster, service, template } from './project-cluster.ts';
import type { Units } from './project-cluster.ts';

jest.setTimeout(120_000);

const ignore = (): void => undefined;
const log = { debug: ignore, info: ignore, warn: ignore, error: ignore };
const explainer = createExplainer();
let cluster: ProjectCluster;

const syncUnits = (name: string): Units => [
  {
    name: `${name}.service`,
    file: '[Service]\nType=oneshot\nExecStart=/bin/musterctl sync\n',
    desiredState: 'loaded',
  },
  {
    name: `${name}.timer`,
    file: `[Timer]\nOnUnitInactiveSec=1d\n[X-Fleet]\nMachineOf=${name}.service\n`,
    desiredState: 'launched',
  },
];

async function start(): Promise<void> {
  cluster = new ProjectCluster(2);
  const { clock } = cluster;
  for (const machine of cluster.machines) {
    machine.overrides = {
      scheduler: {
        whileLeading: ({ view }, signal) =>
          undoFailedRevisions(
            { units: machine.registry.units, explainer, clock, log },
            view,
            signal,
          ),
      },
    };
  }
  await cluster.start();
  await cluster.apply({ units: [...syncUnits('sync'), ...syncUnits('other')] }, 'sync');
}
afterEach(() => cluster.stop());

const projects = async () => renderProjects(await cluster.snapshot(), explainer).projects;

/** Stores the revision of a commit, whose id and hash repeat `digit`. */
async function applyCommit(digit: string, units: Units, { atomic = false, project = 'shop' } = {}) {
  const before = (await cluster.snapshot()).projects.get(project)?.synced ?? null;
  const commit = { id: digit.repeat(7), subject: 'first' };
  await cluster.begin({ units, commit, atomic, sync: { hash: digit, before } }, project);
  await cluster.clock.advance(60_000);
}

/** Does what a sync does at its end. */
async function report(
  digit: string,
  {
    unit = 'sync.service',
    project = 'shop',
    hash = digit,
    reset = false,
    isMatching = false,
    isDeployer = false,
  } = {},
): Promise<void> {
  const client = {
    recordProjectSource: (name: string, request: ProjectSourceRequest) =>
      recordProjectSource(cluster.machine(1).registry, name, request, isDeployer),
  };
  const options = { url: 'https://me:secret@git.example/shop?token=x', branch: 'main', reset };
  const sync = {
    client,
    options,
    head: { label: 'branch main' },
    projects: await projects(),
    job: { unit, isTrial: false },
  };
  assertOnlySync(sync, project);
  await recordSource(
    sync,
    { project, commit: digit.repeat(40), subject: 'new', hash },
    isMatching ? 'matches' : 'differs',
  );
  await cluster.clock.advance(500);
}

async function problems() {
  const known = { snapshot: await cluster.snapshot(), now: cluster.clock.now(), silentSince: null };
  return findClusterProblems(known, explainer);
}

const codes = async () => (await problems()).map(({ code }) => code);

async function shown(): Promise<string | undefined> {
  const { follows } = await cluster.progress();
  return follows && describeFollowedSource(follows);
}

async function note(kind: ChangeByHand['kind'], destroyed: string[] = []): Promise<string> {
  return nextSyncNotes(await projects(), { kind, projects: ['shop'], destroyed }).join();
}

test.each([
  ['for a unit without a timer', { unit: 'web.service' }],
  ["for a deployer who names another project's unit", { isDeployer: true }],
])('nothing is recorded %s', async (_, options) => {
  await start();
  await applyCommit('a', [service('web')]);
  await report('a', options);
  expect(await shown()).toBeUndefined();
});

test('a project that an older version has synced is followed without a new revision', async () => {
  await start();
  await applyCommit('a', [service('web')]);
  const key = '/muster/project/shop';
  const stored = JSON.parse(cluster.store.value(key) ?? '');
  cluster.store.put(key, JSON.stringify({ ...stored, syncedRevision: undefined }));
  await cluster.byHand({ name: 'web.service', desiredState: 'loaded' });
  await report('a');
  expect((await cluster.progress()).follows?.byHand?.why).toBe('web.service: stopped by operator');
  await cluster.byHand({ name: 'web.service', desiredState: 'launched' });
  await report('a', { isMatching: true });
  expect(await codes()).toEqual([]);
  expect(await cluster.progress()).toMatchObject({ number: 1, follows: { revision: 1 } });
});

describe('a followed project', () => {
  beforeEach(async () => {
    await start();
    await applyCommit('a', template('web', 2));
    await report('a');
  });

  test('remembers an undo through an unrelated commit and a changed variable', async () => {
    await applyCommit('b', template('web', 3));
    await cluster.apply({ undo: 1, prune: true });
    await report('c', { hash: 'b' });
    const { revisions } = renderRevisions(await cluster.snapshot(), explainer, 'shop');
    const { follows } = await cluster.progress();
    const isUndone = (digit: string) => isCommitUndone(digit.repeat(40), revisions, follows);
    expect([isUndone('c'), isUndone('d')]).toEqual([true, false]);

    await report('c', { hash: 'with the new value' });
    expect(await cluster.progress()).toMatchObject({ number: 3, synced: 'with the new value' });
    expect(await shown()).toContain('deployed aaaaaaa, ccccccc is not deployed');
    expect(await codes()).toEqual([]);
  });

  test('shows the latest commit with its units, and an idle sync writes nothing', async () => {
    await report('b', { hash: 'a', isMatching: true });
    expect(await shown()).toBe('branch main of https://git.example/shop, deployed bbbbbbb');
    expect(await cluster.progress()).toMatchObject({
      origin: { commit: 'bbbbbbb' },
      subject: 'new',
    });
    const { revision } = cluster.store;
    await report('b', { hash: 'a', isMatching: true });
    expect(cluster.store.revision).toBe(revision);
  });

  test('is not changed by hand if the sync dies after its apply, or by an undo', async () => {
    await applyCommit('b', template('web', 2, 'v2'));
    expect(await codes()).toEqual([]);
    await report('b');
    await cluster.apply({ undo: 0 });
    expect(await codes()).toEqual([]);
    expect(await shown()).toContain('deployed aaaaaaa, bbbbbbb is not deployed');
  });

  test('has a problem after an apply by hand, until it matches the commit again', async () => {
    await cluster.apply({ units: template('web', 2, 'hand') });
    await report('b', { hash: 'a' });
    expect(await codes()).toEqual(['changed-by-hand']);
    expect(await shown()).not.toContain('deployed');
    await cluster.apply({ units: template('web', 2) });
    await report('b', { hash: 'a', isMatching: true });
    expect(await codes()).toEqual([]);
  });

  test('keeps that problem if an undo brings back a revision that was applied by hand', async () => {
    await cluster.apply({ units: template('web', 2, 'hand') });
    await cluster.apply({ units: template('web', 2, 'second') });
    await cluster.apply({ undo: 2 });
    expect(await codes()).toEqual(['changed-by-hand']);
    await cluster.apply({ undo: 1 });
    expect(await codes()).toEqual([]);
    await cluster.apply({ undo: 2 });
    await cluster.apply({ undo: 5 });
    expect(await codes()).toEqual([]);
  });

  test.each([
    ['web@1.service', 'loaded'],
    ['web@3.service', 'launched'],
  ] as const)('has a problem if %s is %s by hand', async (name, desiredState) => {
    await cluster.byHand({ name, desiredState });
    expect(await codes()).toEqual(['changed-by-hand']);
  });

  test.each([
    ['commit-undone', true],
    ['unit-failed', false],
  ])('has only the problem %s after a bad commit, until its revert', async (code, atomic) => {
    await applyCommit('b', template('web', 2, 'missing'), { atomic });
    await report('b');
    expect(await codes()).toEqual([code]);
    expect(await shown()).toContain('deployed aaaaaaa, bbbbbbb is not deployed');
    await applyCommit('c', template('web', 2), { atomic });
    await report('c');
    expect(await codes()).toEqual([]);
    expect(await shown()).toMatch(/deployed ccccccc$/);
  });

  test('has the problem of a rolled-back credential that one of its units loads', async () => {
    const credential = { size: 1, origin: { by: 'ci' }, restartRevision: 0, rollback: 'It failed' };
    for (const name of ['key', 'unused'])
      cluster.store.put(`/muster/credential/${name}`, JSON.stringify(credential));
    const file = '[Service]\nExecStart=/bin/v1\nLoadCredential=key\n';
    await applyCommit('b', [
      ...template('web', 2),
      { name: 'a.service', file, desiredState: 'inactive' },
    ]);
    const found = (await problems()).filter(({ code }) => code === 'credential-rolled-back');
    expect(found.map(({ project }) => project)).toEqual(['shop', undefined]);
  });

  test('shares the problem of a timer that was stopped on its machine', async () => {
    for (const machine of cluster.machines)
      if ((await machine.up()).includes('sync.timer')) await machine.systemd.stop('sync.timer');
    await cluster.clock.advance(10_000);
    expect(await problems()).toMatchObject([{ units: ['sync.timer'], project: 'shop' }]);
  });

  test('has a problem without its sync units, until it is unfollowed', async () => {
    await cluster.apply({ units: syncUnits('other'), prune: true }, 'sync');
    expect(await codes()).toEqual(['sync-stopped']);
    await removeProjectSource(cluster.machine(1).registry, 'shop');
    await cluster.clock.advance(500);
    expect([await codes(), await shown()]).toEqual([[], undefined]);
  });

  test('has a problem if its sync turns to another project', async () => {
    await applyCommit('b', [service('blog')], { project: 'blog' });
    await report('b', { project: 'blog' });
    expect(await codes()).toEqual(['sync-stopped']);
  });

  test('refuses a second sync, until the timer of the first is stopped', async () => {
    await expect(report('a', { unit: 'other.service' })).rejects.toThrow('syncs shop already');
    await cluster.byHand({ name: 'sync.timer', desiredState: 'loaded' });
    expect(await codes()).toEqual(['sync-stopped']);
    await report('a', { unit: 'other.service' });
    expect(await codes()).toEqual([]);
  });

  test('tells a user what the next sync will do', async () => {
    expect(await note('apply')).toContain('leaves this change');
    expect(await note('destroy-project')).toContain('creates the project again');
    expect(await note('destroy-project', ['sync.timer'])).toContain('no sync brings');
    await applyCommit('b', template('web', 2, 'v2'));
    await report('b', { reset: true });
    expect(await note('apply')).toContain('reverts what differs');
    await cluster.apply({ undo: 0 });
    expect(await note('apply')).toContain('leaves this change');
  });
});
