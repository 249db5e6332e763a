import { chooseSnapshot, parseSnapshots } from './snapshots.ts';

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
});

test("another cluster's snapshot has to be named", () => {
  expect(() => choose(undefined, 'new')).toThrow('no snapshot from this cluster');
  expect(choose('bb').id).toBe('bb03');
});

test.each(['aa', 'cc04'])('the ambiguous or incomplete snapshot %s is refused', (id) => {
  expect(() => choose(id)).toThrow('no single snapshot');
});
