import { once } from 'node:events';
import { createServer } from 'node:net';
import type { Socket } from 'node:net';
import { acceptsConnections } from './member-probe.ts';
import { SingleMemberStore } from './member-store.ts';
import { MemberUnavailableError } from '../store/store.ts';
import { until } from '../testing/fixture.ts';

/** Starts a server that accepts connections but never responds, like an overloaded etcd. */
async function listen() {
  const sockets: Socket[] = [];
  const server = createServer((socket) => sockets.push(socket.resume())).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const address = server.address();
  if (address === null || typeof address === 'string') throw new Error('it does not listen');
  const close = async (): Promise<void> => {
    for (const socket of sockets) socket.destroy();
    await once(server.close(), 'close');
  };
  return { endpoint: `http://127.0.0.1:${address.port}`, sockets, close };
}

afterEach(() => jest.useRealTimers());

test('a member that accepts connections but is silent gets more time for each new one', async () => {
  const doNotFake = ['Date', 'nextTick', 'setImmediate', 'setTimeout', 'clearTimeout'] as const;
  jest.useFakeTimers({ doNotFake: [...doNotFake, 'queueMicrotask', 'clearImmediate'] });
  const { endpoint, sockets, close } = await listen();
  const store = new SingleMemberStore({ endpoint, tls: undefined, title: 'etcd' });
  const clients = new Set<unknown>();
  const clientsAfter = async (ms: number): Promise<number> => {
    jest.advanceTimersByTime(ms);
    const call = store.request('note', async (client) => {
      clients.add(client);
      throw new Error('no answer');
    });
    await expect(call).rejects.toThrow(MemberUnavailableError);
    return clients.size;
  };
  const untilProbed = (count: number) =>
    until('the probe', () => sockets.filter(({ closed }) => closed).length === count);
  try {
    expect([await clientsAfter(0), await clientsAfter(4_999), await clientsAfter(1)]).toEqual([
      1, 1, 2,
    ]);
    await untilProbed(1);
    expect([await clientsAfter(9_999), await clientsAfter(1)]).toEqual([2, 3]);
    await untilProbed(2);
    expect([await clientsAfter(19_999), await clientsAfter(1)]).toEqual([3, 4]);

    await untilProbed(3);
    for (let i = 0; i < 10; i += 1) await store.request('respond', () => Promise.resolve());
    expect([await clientsAfter(0), await clientsAfter(5_000)]).toEqual([4, 5]);
  } finally {
    await store.close();
    await close();
  }
});

test('a closed port does not accept connections', async () => {
  const { endpoint, close } = await listen();
  expect(await acceptsConnections(endpoint)).toBe(true);
  await close();
  expect(await acceptsConnections(endpoint)).toBe(false);
  expect(await acceptsConnections('http://127.0.0.1:99999')).toBe(false);
});
