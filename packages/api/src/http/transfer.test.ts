import { once } from 'node:events';
import { connect } from 'node:net';
import { silentLog } from '../../../registry/src/fake-registry.ts';
import { realClock } from '../../../registry/src/store/real-clock.ts';
import { ListenerSet } from '../listen/listener-set.ts';
import { BodyMemoryLimit } from './request-body.ts';
import { binaryContentType, BinaryTransfer } from './transfer.ts';

test('a transfer outlasts the time limit for a whole request, and no other request does', async () => {
  const listeners = new ListenerSet({
    log: silentLog(),
    timeouts: { headersTimeout: 500, requestTimeout: 500, connectionsCheckingInterval: 10 },
    handle: (req, res) => {
      if (req.url !== '/transfer') return;
      const caller = { name: 'test', role: 'admin', certificate: null } as const;
      const rest = { params: {}, query: new URLSearchParams(), bodies: new BodyMemoryLimit() };
      const exchange = { req, res, caller, ...rest, signal: new AbortController().signal };
      const echo = async (transfer: BinaryTransfer) => transfer.send([await transfer.take(4)]);
      BinaryTransfer.run(exchange, realClock(), echo).catch(() => res.destroy());
    },
  });
  const options = { tls: null, insecure: true, socketMode: 0o600, socketGroup: '', inherited: [] };
  const [bound = ''] = await listeners.set(['tcp:127.0.0.1:0'], options);
  const begin = async (path: string) => {
    const socket = connect({ host: '127.0.0.1', port: Number(bound.split(':').at(-1)) });
    await once(socket, 'connect');
    socket.write(
      `PUT ${path} HTTP/1.0\r\nContent-Type: ${binaryContentType}\r\nContent-Length: 4\r\n\r\nsl`,
    );
    return socket;
  };
  const slow = await begin('/transfer');
  expect((await (await begin('/other')).toArray()).join('')).toMatch(/^HTTP\/1.1 408/);
  slow.write('ow');
  expect((await slow.toArray()).join('')).toMatch(/^HTTP\/1.1 200.*slow$/s);
  await listeners.close();
});
