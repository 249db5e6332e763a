import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import type { Socket } from 'node:net';
import { ExecFrameChannel } from './run-channel.ts';

let near: Socket;
let far: Socket;

beforeEach(async () => {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const address = server.address();
  near = connect(typeof address === 'object' ? (address?.port ?? 0) : 0, '127.0.0.1');
  [far] = await once(server, 'connection');
  far.on('error', () => {});
  server.close();
});
afterEach(() => [near, far].forEach((socket) => socket.destroy()));

test('a stalled reader holds the writer back, is not silent, and still gets a stop', async () => {
  const [writer, reader] = [new ExecFrameChannel(near, 50), new ExecFrameChannel(far, 50)];
  writer.listen(() => {});
  const message = new Promise((resolve) => reader.listen(resolve));
  const size = 8 * 1024 ** 2;
  void writer.write('stdin', Buffer.alloc(size));
  for (let pings = 0; pings < 10; pings += 1) await once(near, 'data');
  writer.send('stop');
  expect(await message).toBe('stop');
  expect(far.bytesRead).toBeLessThan(2.1 * 1024 ** 2);
  let taken = 0;
  for await (const { data } of reader.pieces()) if ((taken += data.length) === size) break;
  expect(taken).toBe(size);
});

test.each([
  ['', 5, 'there was no answer for 0.03 s'],
  ['05ffffffff', 5000, 'a frame is too large'],
  ['050000000141'.repeat(33), 5000, 'the other side has sent more than it may'],
])('a peer that breaks the rules is cut off (%#)', async (hex, pingMs, reason) => {
  const channel = new ExecFrameChannel(near, pingMs);
  channel.listen(() => {});
  far.write(Buffer.from(hex, 'hex'));
  expect(await channel.closed).toBe(reason);
});
