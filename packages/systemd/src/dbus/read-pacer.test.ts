import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { connect, createServer, Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pauseMs, ReadPacer } from './read-pacer.ts';

const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

test.each([
  ['half the time of the open calls', { ms: 100, answered: 50, open: 50 }, 50],
  ['no longer than the burst so far', { ms: 20, answered: 1, open: 99 }, 20],
  ['limited', { ms: 2000, answered: 10, open: 90 }, 100],
  ['omitted for few calls', { ms: 100, answered: 1, open: 9 }, 0],
  ['omitted for quick answers', { ms: 2, answered: 50, open: 50 }, 0],
  ['omitted when a call is near its time limit', { ms: 4500, answered: 10, open: 90 }, 0],
])('the pause is %s', (_, burst, ms) => {
  expect(pauseMs(burst)).toBe(ms);
});

test.each([
  { calls: 1, expected: 50, pauses: 1 },
  { calls: 1, expected: 9, pauses: 0 },
  { calls: 0, expected: 50, pauses: 0 },
])(
  'a signal with $expected more to come and $calls open calls causes $pauses pauses',
  async ({ calls, expected, pauses }) => {
    jest.useFakeTimers({ doNotFake: ['setImmediate', 'nextTick'] });
    const pacer = new ReadPacer(new Socket());
    pacer.sent();
    if (calls === 0) pacer.answered();
    jest.advanceTimersByTime(50);
    pacer.signalled(expected);
    await turn();
    const timers = jest.getTimerCount();
    jest.useRealTimers();
    expect(timers).toBe(pauses);
  },
);

describe('during a pause', () => {
  const server = createServer();
  let socket: Socket;
  let peer: Socket;

  beforeEach(async () => {
    const path = join(tmpdir(), `muster-${randomUUID()}.sock`);
    await once(server.listen(path), 'listening');
    socket = connect(path).resume();
    peer = await new Promise((resolve) => server.once('connection', resolve));
    peer.write('a');
    await once(socket, 'data');
    jest.useFakeTimers({ doNotFake: ['setImmediate', 'nextTick'] });
    const pacer = new ReadPacer(socket);
    for (let i = 0; i < 100; i += 1) pacer.sent();
    jest.advanceTimersByTime(50);
    pacer.answered();
    await turn();
  });
  afterEach(async () => {
    jest.useRealTimers();
    socket.destroy();
    peer.destroy();
    await once(server.close(), 'close');
  });

  test('data stays in the socket, and is read afterwards', async () => {
    await new Promise((resolve) => peer.write('b', resolve));
    await turn();
    await turn();
    expect(socket.bytesRead).toBe(1);
    jest.advanceTimersByTime(50);
    expect(String(await once(socket, 'data'))).toBe('b');
  });

  test('the socket can be closed', async () => {
    await once(socket.destroy(), 'close');
    expect(jest.getTimerCount()).toBe(1);
    expect(() => jest.runAllTimers()).not.toThrow();
  });
});
