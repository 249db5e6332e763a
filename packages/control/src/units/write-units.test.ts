import type { UnitWriteRequest } from '@muster/protocol/bodies';
import { PlacedCluster } from '../../../registry/src/testing/placed-cluster.ts';
import { writeUnits } from './write-units.ts';

const name = 'web.service';
const file = '[Service]\nExecStart=/bin/sleep 1\n';
const other = '[Service]\nExecStart=/bin/sleep 2\n';
let cluster: PlacedCluster;
let isCopyEmpty: boolean;

beforeEach(async () => {
  isCopyEmpty = false;
  cluster = new PlacedCluster();
  await cluster.units.cluster();
  await write({ name: 'first.service', file });
  cluster.calls.length = 0;
});
afterEach(() => cluster.close());

function write(...requests: UnitWriteRequest[]): ReturnType<typeof writeUnits> {
  const refuse = (): Promise<never> => Promise.reject(new Error('no machine answers'));
  const machines = { inspector: { status: refuse }, peers: refuse, self: { machineId: '' } };
  const units = isCopyEmpty ? { ...cluster.units, seemsAbsent: () => true } : cluster.units;
  return writeUnits({ units, ...machines }, requests, { by: 'test' });
}

test('a single new unit is written without a read', async () => {
  expect(await write({ name, file })).toMatchObject([{ result: 'created' }]);
  expect(cluster.calls).toEqual(['write 1']);
});

test('nothing is written without a read while etcd does not answer', async () => {
  cluster.store.outage(true);
  await expect(cluster.units.detail(name)).rejects.toThrow('does not answer');
  await expect(write({ name, file })).rejects.toThrow('does not answer');
  expect(cluster.calls).toEqual(['units 1']);
});

describe('with a copy of the cluster that lacks a stored unit', () => {
  beforeEach(async () => {
    await write({ name, file });
    isCopyEmpty = true;
  });

  test.each([
    [{ name, file }, 'unchanged'],
    [{ name, desiredState: 'launched' as const }, 'updated'],
    [{ name, file: other, replace: true }, 'updated'],
  ])('%j is %s', async (request, result) => {
    expect(await write(request)).toMatchObject([{ result }]);
  });

  test('another file is refused, and nothing of the request is stored', async () => {
    const { revision } = cluster.store;
    await expect(write({ name, file: other })).rejects.toThrow(name);
    await expect(write({ name: 'new.service', file }, { name, file: other })).rejects.toThrow(name);
    expect(cluster.store.revision).toBe(revision);
  });
});
