import type { DataRestorePlanBody } from '@muster/protocol/bodies';
import { chooseSnapshot, matchSnapshot, parseSnapshots, summarizeSnapshots } from './snapshots.ts';

const tags = ['series=1', 'method=dump', 'kib=2'];
const snapshots = parseSnapshots(
  JSON.stringify([
    { id: 'aa02', time: '2027-01-01T23:00:00.123456789Z', hostname: 'own', tags },
    { id: 'aa01', time: '2027-01-02T00:30:00+02:00', hostname: 'own', tags },
    { id: 'bb03', time: '2027-01-03T00:00:00Z', hostname: 'other', tags },
    { id: 'cc04', time: '2027-01-04T00:00:00Z', hostname: 'own', tags: ['draft'] },
    { id: 'dd05', time: '2027-01-05T00:00:00Z', hostname: 'own' },
  ]),
);
const choose = (id?: string, cluster = 'own') =>
  chooseSnapshot(snapshots, { unit: 'db.service', cluster, id });

test("the default is the cluster's latest complete snapshot", () => {
  expect(choose()).toMatchObject({ id: 'aa02', method: 'dump', bytes: 2048 });
  expect(summarizeSnapshots(snapshots, { cluster: 'own' })).toEqual({
    chosen: { id: 'aa02', at: choose().at },
  });
});

test("another cluster's snapshot has to be named", () => {
  expect(() => choose(undefined, 'new')).toThrow('no snapshot from this cluster');
  expect(choose('bb').id).toBe('bb03');
});

test.each(['aa', 'cc04'])('the ambiguous or incomplete snapshot %s is refused', (id) => {
  expect(() => choose(id)).toThrow('no single snapshot');
});

test.each([
  ['repaired', 'partial'],
  ['start=unchecked', 'empty-start'],
  ['restore=other', 'other-copy'],
])(
  'a newer snapshot with the tag %s is not the default, and the summary says so',
  (tag, reason) => {
    const newer = {
      id: 'ee06',
      time: '2027-02-01',
      hostname: 'own',
      tags: ['series=2', ...tags, tag],
    };
    const all = [...snapshots, ...parseSnapshots(JSON.stringify([newer]))];
    const wish = { unit: 'db.service', cluster: 'own' };
    expect(chooseSnapshot(all, { ...wish, id: undefined }).id).toBe('aa02');
    expect(chooseSnapshot(all, { ...wish, id: 'ee' }).id).toBe('ee06');
    expect(summarizeSnapshots(all, wish)).toMatchObject({
      chosen: { id: 'aa02' },
      newer: { id: 'ee06', reason },
    });
  },
);

describe("another unit's directories", () => {
  function match(saved: string[], own: string[]): string[] {
    const inLib = (name: string): string => `/var/lib/${name}`;
    const units = { units: [], launched: [], loaded: [], sticky: [], finishedJobs: [] };
    const data = { directories: own.map(inLib), omitted: [], images: [], restoreCommand: 'load' };
    const plan: DataRestorePlanBody = { machine: 'a', from: null, ...units, ...data };
    const wish = {
      unit: 'test-wiki-db.service',
      source: { unit: 'wiki-db.service', project: 'wiki' },
    };
    const { directories } = matchSnapshot({ ...choose(), paths: saved.map(inLib) }, plan, wish);
    return directories.map(({ path }) => path.replace('/var/lib/', ''));
  }
  const volume = (name: string): string => `containers/storage/volumes/${name}/_data`;

  test('are matched by the prefix of the environment', () => {
    expect(match(['private/b', volume('a'), 'same'], [volume('test-a'), 'same', 'test-b'])).toEqual(
      ['private/test-b', volume('test-a'), 'same'],
    );
  });

  test('need similar names only if there are several', () => {
    expect(match(['a'], ['x'])).toEqual(['x']);
    expect(() => match(['a', 'b'], ['x', 'y'])).toThrow('but the units use');
  });
});

test.each([
  ['from before the restore', '2027-01-09', ['used=2', 'restore=earlier'], 'ee06'],
  ['of its own', '2027-01-11', ['used=2', 'restore=this'], 'ee06'],
  ['of version 0.4.0, which has no tag of the restore', '2027-01-11', [], 'ee06'],
  ['of the original, which has gone on', '2027-01-11', ['used=2'], 'aa02'],
  ['of another restore', '2027-01-11', ['used=2', 'restore=other'], 'aa02'],
])('the default of a restored cluster with a snapshot %s', (_, time, more, expected) => {
  const newer = { id: 'ee06', time, hostname: 'own', tags: [...tags, ...more] };
  const all = [...snapshots, ...parseSnapshots(JSON.stringify([newer]))];
  const own = { cluster: 'own', restore: { id: 'this', at: Date.parse('2027-01-10') } };
  expect(chooseSnapshot(all, { ...own, unit: 'db.service', id: undefined }).id).toBe(expected);
});
