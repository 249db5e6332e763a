import { EtcdPermissionDeniedError } from 'etcd3';
import { readRaftLogPosition } from './log-position.ts';

test('a client that may not ask for the status still learns the id of the cluster', async () => {
  const header = { cluster_id: '7', member_id: '1', revision: '5', raft_term: '2' };
  const refusal = new EtcdPermissionDeniedError('etcdserver: permission denied');
  const member = {
    kv: { range: async () => ({ header, kvs: [], more: false, count: '0' }) },
    maintenance: { status: () => Promise.reject(refusal) },
  };
  expect(await readRaftLogPosition(member, '/muster/cluster')).toEqual({ etcdCluster: '7' });
});
