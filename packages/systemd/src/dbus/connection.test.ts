import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Message, MessageType } from 'dbus-next';
import { marshallMessage } from 'dbus-next/lib/marshall-compat.js';
import { BusConnection } from './connection.ts';

test('a bus that refuses Hello ends the connection, and not the process', async () => {
  const errorName = 'org.freedesktop.DBus.Error.LimitsExceeded';
  const refusal = new Message({ type: MessageType.ERROR, serial: 1, replySerial: '1', errorName });
  // The types of dbus-next have a string here, but its encoder needs a number.
  Reflect.set(refusal, 'replySerial', 1);
  const bus = createServer((socket) => {
    socket.on('data', (bytes) => {
      if (bytes.includes('AUTH')) socket.write(`OK ${'0'.repeat(32)}\r\n`);
      if (bytes.includes('Hello')) socket.write(marshallMessage(refusal)[0]);
    });
  });
  const directory = mkdtempSync(join(tmpdir(), 'muster-bus-'));
  const path = join(directory, 'bus');
  try {
    await once(bus.listen(path), 'listening');
    const connection = new BusConnection({ address: `unix:path=${path}`, onSignal: () => {} });
    expect((await connection.down).message).toContain(`it refused the connection: ${errorName}`);
  } finally {
    bus.close();
    rmSync(directory, { recursive: true });
  }
});
