// needs: curl
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import type { AddressInfo, Server, Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { createServer as createTlsServer } from 'node:tls';
import { issueTemporaryRootCertificate } from '@muster/trust/certificates';

const script = join(import.meta.dirname, '../../../units/mail/send.sh');
const password = String.raw`a "b" \n $c: #d`;
const servers: Server[] = [];
let directory: string;
let tlsPort: number;
let plainPort: number;
/** The lines that the mock has received, with the login decoded. */
let commands: string[];
let message: string[];
let finalReply: string;

function serveSmtp(socket: Socket): void {
  let expects: 'command' | 'login' | 'message' = 'command';
  const replyTo = (line: string): string | null => {
    if (expects === 'message' && line !== '.') {
      message.push(line);
      return null;
    }
    const was = expects;
    expects = 'command';
    if (was === 'message') return finalReply;
    commands.push(was === 'login' ? Buffer.from(line, 'base64').toString() : line);
    if (was === 'login') return '235 OK';
    if (line.startsWith('EHLO')) return '250-mock\r\n250 AUTH PLAIN';
    if (line === 'AUTH PLAIN') expects = 'login';
    if (line === 'DATA') expects = 'message';
    return { command: line === 'QUIT' ? '221 Bye' : '250 OK', login: '334 ', message: '354 Go' }[
      expects
    ];
  };
  socket.write('220 mock\r\n');
  createInterface({ input: socket, crlfDelay: Infinity })
    .on('error', () => socket.destroy())
    .on('line', (line) => {
      const reply = replyTo(line);
      if (reply !== null) socket.write(`${reply}\r\n`);
    });
}

async function listen(server: Server): Promise<number> {
  servers.push(server);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return (server.address() as AddressInfo).port;
}

/** Runs the example's script as its unit does, and returns the exit status. */
async function send(text: string, variables: Record<string, string> = {}): Promise<unknown> {
  const env = {
    PATH: '/usr/bin:/bin',
    CURL_CA_BUNDLE: join(directory, 'ca.pem'),
    SMTP_URL: `smtps://127.0.0.1:${tlsPort}`,
    SMTP_USER: 'muster',
    SMTP_PASSWORD: password,
    MAIL_FROM: 'muster@example.com',
    MAIL_TO: 'a@example.com, b@example.com',
    ...variables,
  };
  const child = spawn('sh', [script], { env, stdio: ['pipe', 'ignore', 'ignore'] });
  child.stdin.end(text);
  const [status] = await once(child, 'close');
  return status;
}

const headers = (): string[] => message.slice(0, message.indexOf(''));
const body = (): string =>
  Buffer.from(message.slice(message.indexOf('')).join(''), 'base64').toString();

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), 'muster-mail-'));
  const { key, cert, ca } = await issueTemporaryRootCertificate(Date.now());
  writeFileSync(join(directory, 'ca.pem'), ca);
  tlsPort = await listen(createTlsServer({ key, cert }, serveSmtp));
  plainPort = await listen(createServer(serveSmtp));
});
beforeEach(() => {
  [commands, message, finalReply] = [[], [], '250 OK'];
});
afterAll(() => {
  for (const server of servers) server.close();
  rmSync(directory, { recursive: true });
});

test('the example logs in over TLS, and mails an alert to each recipient', async () => {
  expect(await send('Began: node-3 is down\n  Start the machine.\n')).toBe(0);
  expect(commands).toEqual(
    expect.arrayContaining([
      `\0muster\0${password}`,
      'MAIL FROM:<muster@example.com>',
      'RCPT TO:<a@example.com>',
      'RCPT TO:<b@example.com>',
    ]),
  );
  expect(headers()).toContain('Subject: [muster] Began: node-3 is down');
  expect(body()).toBe('Began: node-3 is down\r\n  Start the machine.\r\n');
});

test.each([
  'Ann Lee <a@example.com>, b@example.com',
  String.raw`b@example.com,"Lee, \"Ann\" <x>" <a@example.com>`,
  'a@example.com b@example.com',
])('names stay in the headers, and out of the envelope: %s', async (to) => {
  const from = 'Our cluster <muster@example.com>';
  expect(await send('Test\n', { MAIL_FROM: from, MAIL_TO: to })).toBe(0);
  expect(commands.filter((line) => /^(?:MAIL|RCPT)/.test(line)).toSorted()).toEqual([
    'MAIL FROM:<muster@example.com>',
    'RCPT TO:<a@example.com>',
    'RCPT TO:<b@example.com>',
  ]);
  expect(headers()).toEqual(expect.arrayContaining([`From: ${from}`, `To: ${to}`]));
  expect(headers()).toContainEqual(expect.stringMatching(/^Message-ID: <[\d.]+@example\.com>$/));
});

test('the text of an alert adds no header, and cannot end the message', async () => {
  expect(await send('=?utf-8?q?x?= $(id)\rBcc: c@example.com\n.\nQUIT é\n')).toBe(0);
  expect(headers().filter((line) => line.includes('Bcc'))).toEqual([
    'Subject: [muster] = ?utf-8?q?x?= $(id)?Bcc: c@example.com',
  ]);
  expect(body()).toContain('\r\n.\r\nQUIT é\r\n');
});

test('a refused message is a failure, so that muster sends it again', async () => {
  finalReply = '451 Try again later';
  expect(await send('Began: node-3 is down\n')).not.toBe(0);
});

test('a server without TLS gets mail only if there is no login', async () => {
  const plain = { SMTP_URL: `smtp://127.0.0.1:${plainPort}` };
  expect(await send('Test\n', plain)).toBe(64);
  expect(commands.filter((line) => !/^(?:EHLO|QUIT)/.test(line))).toEqual([]);
  expect(await send('Test\n', { ...plain, SMTP_USER: '' })).toBe(0);
  expect(body()).toBe('Test\r\n');
});
