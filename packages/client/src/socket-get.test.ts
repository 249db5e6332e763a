import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { createApiClient } from './client.ts';

/** Asks a server that sends its answer byte by byte. */
async function ask(
  answer: string,
  { ends = true, user = 'kim', timeoutMs = 30_000 } = {},
): Promise<unknown> {
  const dir = mkdtempSync(path.join(tmpdir(), 'muster-get-'));
  const server = createServer((socket) => {
    const send = async (): Promise<void> => {
      for (const byte of Buffer.from(answer)) await setImmediate(socket.write(Uint8Array.of(byte)));
      if (ends) socket.end();
    };
    socket.on('error', () => {}).once('data', () => void send());
  });
  await once(server.listen(`${dir}/socket`), 'listening');
  try {
    return await createApiClient({ endpoint: `unix:${dir}/socket`, user, timeoutMs }).version();
  } finally {
    server.close();
    rmSync(dir, { recursive: true });
  }
}

const ok = 'HTTP/1.1 200 OK\r\n';

test('an answer ends after its length, or else with the connection', async () => {
  expect(await ask(`${ok}content-LENGTH: 4\r\n\r\n"ä"`, { ends: false })).toBe('ä');
  expect(await ask(`${ok}\r\n"ä"`)).toBe('ä');
});

test.each([
  ['', 'the connection was cut'],
  [ok, 'the connection was cut'],
  [`${ok}Content-Length: 3\r\n\r\n{}`, 'the connection was cut'],
  [`${ok}\r\n{"a":`, 'cut short'],
  ['SSH-2.0\r\n', 'does not speak HTTP'],
  ['HTTP/1.1 502 Bad\r\n\r\n{}', 'status 502'],
])('%j is no answer', (answer, message) => expect(ask(answer)).rejects.toThrow(message));

test('silence is an error', () =>
  expect(ask(ok, { ends: false, timeoutMs: 100 })).rejects.toThrow('no answer within 0.1 s'));

test('a user name cannot add a header', () =>
  expect(ask(`${ok}\r\n{}`, { user: 'a\r\nB: c' })).rejects.toThrow('Invalid character'));
