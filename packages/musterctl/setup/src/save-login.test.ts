import { once } from 'node:events';
import { createServer } from 'node:net';
import type { AddressInfo } from 'node:net';
import { reachesAllDirectly } from './save-login.ts';

test('one open server among closed ones is not enough for a login to give up ssh', async () => {
  const listen = () => createServer((socket) => socket.destroy()).listen(0, '127.0.0.1');
  const [open, closed] = [listen(), listen()];
  await Promise.all([once(open, 'listening'), once(closed, 'listening')]);
  const urls = [open, closed].map(
    (server) => `https://127.0.0.1:${(server.address() as AddressInfo).port}`,
  );
  try {
    expect(await reachesAllDirectly(urls)).toBe(true);
    await once(closed.close(), 'close');
    expect(await reachesAllDirectly(urls)).toBe(false);
  } finally {
    open.close();
    closed.close();
  }
});
