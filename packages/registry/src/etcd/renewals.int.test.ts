// needs: etcd
import { createServer } from 'node:net';
import type { Server, Socket } from 'node:net';
import { once } from 'node:events';
import { EtcdStore } from './etcd-store.ts';
import { realClock } from '../store/real-clock.ts';
import { storeWithLeaseRetries } from '../store/renewal-retries.ts';
import { startEtcd } from '../testing/etcd.ts';
import type { TestEtcd } from '../testing/etcd.ts';

let etcd: TestEtcd;
/** Servers that accept connections but never answer, like a member that hangs. */
const hung: Server[] = [];
const sockets: Socket[] = [];
beforeAll(async () => {
  etcd = await startEtcd({ listen: 'tcp' });
  for (let i = 0; i < 2; i += 1) {
    const server = createServer((socket) => sockets.push(socket)).listen(0, '127.0.0.1');
    await once(server, 'listening');
    hung.push(server);
  }
});
afterAll(async () => {
  await etcd.stop();
  for (const socket of sockets) socket.destroy();
  for (const server of hung) server.close();
});

test('with two members of three that hang, no renewal fails', async () => {
  const deaf = hung.map((server) => {
    const address = server.address();
    if (address === null || typeof address === 'string') throw new Error('it does not listen');
    return `http://127.0.0.1:${address.port}`;
  });
  const direct = new EtcdStore({ endpoints: [etcd.endpoint] });
  const bare = new EtcdStore({ endpoints: [...deaf, etcd.endpoint] });
  const store = storeWithLeaseRetries(realClock(), bare, new AbortController().signal);
  try {
    const { lease } = await direct.grantLease(60);
    for (let i = 0; i < 20; i += 1) {
      expect(await store.renewLease(lease, 2000)).toMatchObject({ ttlSeconds: 60 });
    }
  } finally {
    await store.close();
    await direct.close();
  }
});

test('renewals share a stream, and parallel ones get their own answers', async () => {
  const store = new EtcdStore({ endpoints: [etcd.endpoint] });
  const streams = async (): Promise<number> => {
    const metrics = await (await fetch(`${etcd.endpoint}/metrics`)).text();
    return Number(/^grpc_server_started_total.*"LeaseKeepAlive".* (\d+)$/m.exec(metrics)?.[1]);
  };
  try {
    const leases = await Promise.all([60, 70, 80].map((ttl) => store.grantLease(ttl)));
    const before = await streams();
    for (const { lease } of leases) await store.renewLease(lease, 2000);
    expect((await streams()) - before).toBe(1);
    const renewals = await Promise.all(leases.map(({ lease }) => store.renewLease(lease, 2000)));
    expect(renewals.map(({ ttlSeconds }) => ttlSeconds)).toEqual([60, 70, 80]);
  } finally {
    await store.close();
  }
});
