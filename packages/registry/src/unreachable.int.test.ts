import { spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import type { AddressInfo, Socket } from 'node:net';
import { EtcdStore } from './etcd/etcd-store.ts';
import { SingleMemberStore } from './etcd/member-store.ts';

jest.setTimeout(60_000);

/**
 * Listens with a queue for one connection and then stops itself, so that no further client can
 * connect.
 */
const deaf = `
  const server = require('net').createServer().listen({ port: 0, host: '127.0.0.1', backlog: 1 }, () => {
    process.stdout.write(String(server.address().port), () => process.kill(process.pid, 'SIGSTOP'));
  });
`;

let child: ChildProcess;
let port: number;
const fillers: Socket[] = [];

beforeAll(async () => {
  child = spawn(process.execPath, ['-e', deaf], { stdio: ['ignore', 'pipe', 'inherit'] });
  if (child.stdout === null) throw new Error('it says nothing');
  port = Number(String((await once(child.stdout, 'data'))[0]));
  // The first connections fill the queue. Later ones get no answer, as without a network.
  for (let i = 0; i < 8; i += 1) fillers.push(connect(port, '127.0.0.1').on('error', () => {}));
  await waitFor('attempts that are not answered', () => attempts().size > 0);
});
afterAll(async () => {
  for (const socket of fillers) socket.destroy();
  const ended = once(child, 'close');
  child.kill('SIGKILL');
  await ended;
});

/** Returns the local ports of connection attempts without an answer (SYN_SENT in /proc/net/tcp). */
function attempts(): ReadonlySet<string> {
  const target = `0100007F:${port.toString(16).toUpperCase().padStart(4, '0')}`;
  const lines = readFileSync('/proc/net/tcp', 'utf8').split('\n');
  const fields = lines.map((line) => line.trim().split(/\s+/));
  return new Set(
    fields.flatMap(([, local, remote, state]) =>
      remote === target && state === '02' && local !== undefined ? [local] : [],
    ),
  );
}

async function waitFor(what: string, isTrue: () => boolean): Promise<void> {
  const end = performance.now() + 30_000;
  while (!isTrue()) {
    if (performance.now() > end) throw new Error(`no ${what}; attempts: ${[...attempts()].join()}`);
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
}

test('if a connection attempt gets no answer, a new one is made', async () => {
  const others = attempts();
  const store = new EtcdStore({ endpoints: [`http://127.0.0.1:${port}`] });
  const seen = new Set<string>();
  const isAnother = (): boolean => {
    for (const local of attempts()) if (!others.has(local)) seen.add(local);
    return seen.size > 1;
  };
  let isOver = false;
  const asking = (async () => {
    while (!isOver) await store.renewLease('1', 1000).catch(() => undefined);
  })();
  try {
    await waitFor('second attempt', isAnother);
  } finally {
    isOver = true;
    await asking;
    await store.close();
  }
});

test.each<[string, (member: SingleMemberStore) => Promise<unknown>]>([
  ['transaction', (member) => member.txn({ success: [] })],
  ['renewal', (member) => member.renewLease('1', 2000)],
  [
    'watch',
    (member) =>
      new Promise((opened, failed) => {
        member.watch([{ range: { key: '/a', end: null }, from: 1 }], {
          opened,
          failed,
          events: opened,
        });
      }),
  ],
])('after a refused connection, the next %s connects without a backoff', async (_, ask) => {
  let accepted = 0;
  const server = createServer((socket) => {
    accepted += 1;
    socket.destroy();
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const address = server.address() as AddressInfo;
  await once(server.close(), 'close');
  const endpoint = `http://127.0.0.1:${address.port}`;
  const member = new SingleMemberStore({ endpoint, tls: undefined, title: endpoint });
  try {
    await expect(ask(member)).rejects.toThrow('ECONNREFUSED');
    await once(server.listen(address.port, '127.0.0.1'), 'listening');
    await expect(ask(member)).rejects.not.toThrow('ECONNREFUSED');
    expect(accepted).toBeGreaterThan(0);
  } finally {
    await member.close();
    server.close();
  }
});
