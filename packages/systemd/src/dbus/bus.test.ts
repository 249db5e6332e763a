import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { messageOf } from '@muster/core/runtime/errors';
import { VirtualClock } from '@muster/core/testing/virtual-clock';
import { Message, MessageType } from 'dbus-next';
import { marshallMessage } from 'dbus-next/lib/marshall-compat.js';
import { ReconnectingBus } from './bus.ts';

const say = (): void => undefined;
const listUnits = { destination: 'a.b', path: '/a', interface: 'a.b', member: 'ListUnits' };
const directory = mkdtempSync(join(tmpdir(), 'muster-bus-'));
const path = join(directory, 'bus');
let clock: VirtualClock;
let bus: ReconnectingBus;
/** Sends the answer to the pending call. It is null until the server has received one. */
let answer: (() => void) | null;

function replyTo(call: Buffer): Buffer {
  const type = MessageType.METHOD_RETURN;
  const reply = new Message({ type, serial: 1, replySerial: '1', signature: 's', body: [':1.1'] });
  // The types of dbus-next have a string here, but its encoder needs a number.
  Reflect.set(reply, 'replySerial', call.readUInt32LE(call.indexOf('l\x01') + 8));
  return marshallMessage(reply)[0];
}

const server = createServer((socket) => {
  socket.on('error', say).on('data', (bytes: Buffer) => {
    if (bytes.includes('AUTH')) socket.write(`OK ${'0'.repeat(32)}\r\n`);
    if (bytes.includes('Hello')) socket.write(replyTo(bytes));
    if (bytes.includes('ListUnits')) answer = () => void socket.write(replyTo(bytes));
  });
});

beforeAll(() => once(server.listen(path), 'listening'));
beforeEach(() => {
  jest.useFakeTimers({ doNotFake: ['setImmediate', 'nextTick', 'queueMicrotask'] });
  clock = new VirtualClock();
  const log = { debug: say, info: say, warn: say, error: say };
  bus = new ReconnectingBus({ address: `unix:path=${path}`, clock, log });
});
afterEach(async () => {
  jest.useRealTimers();
  await bus.close();
});
afterAll(() => {
  server.close();
  rmSync(directory, { recursive: true });
});

/** Makes a call that systemd answers after this many seconds. Returns `ok`, or the timeout. */
async function callTaking(seconds: number): Promise<string> {
  // The bus reconnects during this pause.
  await clock.advance(1_000);
  answer = null;
  let isOver = false;
  const result = bus
    .call(listUnits)
    .then(() => 'ok', messageOf)
    .finally(() => (isOver = true));
  const isAwaited = (): boolean => !isOver;
  const send = (): typeof answer => answer;
  while (send() === null && isAwaited()) await nextTurn();
  for (let i = 0; i < seconds && isAwaited(); i += 1) {
    jest.advanceTimersByTime(1_000);
    await clock.jump(1_000);
  }
  if (isAwaited()) send()?.();
  return (await result).replace(/.*ListUnits got no answer within /, '');
}

async function callsTaking(...seconds: number[]): Promise<string[]> {
  const results: string[] = [];
  for (const each of seconds) results.push(await callTaking(each));
  return results;
}

test('on a starved machine the timeout grows until calls succeed, and then stays', async () => {
  expect(await callsTaking(12, 12, 12)).toEqual(['5 s', '10 s', 'ok']);
  const later = await callsTaking(0, 12, 0, 12, 12, 12, 12, 12, 12);
  expect(new Set(later)).toEqual(new Set(['ok']));
});

test('every call to a hung systemd fails, after a minute at most', async () => {
  const results = await callsTaking(99, 99, 99, 99, 99, 99);
  expect(results).toEqual(['5 s', '10 s', '20 s', '40 s', '60 s', '60 s']);
});

test('the timeout is short again after a minute without a slow call', async () => {
  expect(await callsTaking(7, 7)).toEqual(['5 s', 'ok']);
  await clock.advance(60_000);
  expect(await callsTaking(7)).toEqual(['5 s']);
});
