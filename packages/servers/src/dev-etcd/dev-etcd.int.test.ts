// needs: etcd
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { mkdir, mkdtemp, readdir, readlink, rm, stat, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Log } from '@muster/core/runtime/log';
import { createClock } from '../../../host/src/runtime/clock.ts';
import { startDevEtcd } from './dev-etcd.ts';
import type { DevEtcd } from './dev-etcd.ts';
import { isEtcdHealthy } from './etcd-child.ts';
import { etcdProcessesIn } from './orphan-process.ts';
import { startScript } from '../../../host/src/testing/test-process.ts';

const clock = createClock();
const never = new AbortController().signal;

let directory: string;
let messages: string[];
const say = (_fields: object, message: string): void => void messages.push(message);
const log: Log = { debug: say, info: say, warn: say, error: say };

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'muster-etcd-'));
  messages = [];
});
afterEach(async () => {
  await Promise.all(started.splice(0).map((etcd) => etcd.stop()));
  await rm(directory, { recursive: true });
});

const started: DevEtcd[] = [];

async function start(): Promise<DevEtcd> {
  const etcd = await startDevEtcd({ directory, clock, log });
  started.push(etcd);
  return etcd;
}

async function until(what: string, holds: () => Promise<boolean>): Promise<void> {
  const deadline = clock.monotonic() + 15_000;
  while (!(await holds())) {
    if (clock.monotonic() > deadline) {
      throw new Error(`waited 15 s until ${what}; log: ${[...new Set(messages)].join(' | ')}`);
    }
    await clock.sleep(20, never);
  }
}

const pids = (): number[] => etcdProcessesIn(join(directory, 'etcd'));

function runningPid(): number {
  const [pid, ...others] = pids();
  if (pid === undefined || others.length > 0) throw new Error(`etcd runs as [${pids().join()}]`);
  return pid;
}

test('etcd listens only on a socket that its owner can reach, and ends on request', async () => {
  const etcd = await start();
  expect(etcd.endpoint).toBe(`unix:${directory}/etcd/client.sock:0`);
  await expect(isEtcdHealthy(join(directory, 'etcd'))).resolves.toBe(true);
  expect((await stat(join(directory, 'etcd'))).mode & 0o777).toBe(0o700);
  const pid = runningPid();
  const inodes = await socketInodes(pid);
  const tcp = ['tcp', 'tcp6', 'udp', 'udp6'].flatMap((table) =>
    readFileSync(`/proc/${pid}/net/${table}`, 'utf8').split('\n').slice(1),
  );
  const open = tcp.filter((line) => inodes.has(line.trim().split(/\s+/)[9] ?? ''));
  expect(inodes.size).toBeGreaterThan(0);
  expect(open).toEqual([]);
  await etcd.stop();
  expect(pids()).toEqual([]);
});

async function socketInodes(pid: number): Promise<ReadonlySet<string>> {
  const inodes = new Set<string>();
  for (const name of await readdir(`/proc/${pid}/fd`)) {
    const target = await readlink(`/proc/${pid}/fd/${name}`).catch(String);
    const inode = /^socket:\[(\d+)\]$/.exec(target)?.[1];
    if (inode !== undefined) inodes.add(inode);
  }
  return inodes;
}

test('an etcd that has died is restarted with its data', async () => {
  const etcd = await start();
  const first = runningPid();
  process.kill(first, 'SIGKILL');
  await until('another etcd answers', async () => {
    const healthy = await isEtcdHealthy(join(directory, 'etcd'));
    return healthy && !pids().includes(first);
  });
  expect(messages).toContain('etcd ended; it is started again');
  await etcd.stop();
}, 20_000);

test('a stop during a restart ends etcd permanently', async () => {
  const etcd = await start();
  const first = runningPid();
  process.kill(first, 'SIGKILL');
  await until('its end was noticed', async () =>
    messages.includes('etcd ended; it is started again'),
  );
  await etcd.stop();
  await expect(isEtcdHealthy(join(directory, 'etcd'))).resolves.toBe(false);
});

test('etcd ends with a musterd that is killed', async () => {
  const child = await musterd();
  const etcd = runningPid();
  child.kill('SIGKILL');
  await once(child, 'close');
  await until('the orphaned etcd has ended', async () => !pids().includes(etcd));
});

/** Starts a process with this name that ignores SIGTERM, and ends with its standard input. */
async function stubborn(name: string, cwd: string) {
  await mkdir(cwd, { recursive: true });
  const script = `printf ${name} >/proc/self/comm; trap "" TERM; echo deaf; read`;
  const child = spawn('bash', ['-c', script], { cwd });
  await once(child.stdout, 'data');
  return { input: child.stdin, ended: once(child, 'close') };
}

test('an orphaned etcd is stopped first [nightly]', async () => {
  const { ended } = await stubborn('etcd', join(directory, 'etcd'));
  await start();
  await expect(ended).resolves.toEqual([null, 'SIGKILL']);
  expect(messages).toContain('etcd of an earlier musterd still runs; it is ended');
}, 20_000);

test('neither another etcd nor another program in the directory is touched', async () => {
  const others = [await stubborn('etcd', directory), await stubborn('sh', join(directory, 'etcd'))];
  await start();
  for (const { input, ended } of others) {
    input.end('\n');
    await expect(ended).resolves.toEqual([0, null]);
  }
});

test('if etcd cannot start, the error has its last lines', async () => {
  await mkdir(join(directory, 'etcd'));
  await writeFile(join(directory, 'etcd/data'), 'not a directory');
  await expect(start()).rejects.toThrow(
    /^etcd ended while it started \(status \d+\); its last lines were:\n(.|\n)*data/,
  );
});

test('if etcd is not installed, the error names the package', async () => {
  const path = process.env['PATH'];
  await mkdir(join(directory, 'bin'));
  await symlink('/usr/bin/setpriv', join(directory, 'bin/setpriv'));
  process.env['PATH'] = join(directory, 'bin');
  try {
    await expect(start()).rejects.toThrow(
      'etcd is not installed; on Debian it is in the package etcd-server',
    );
  } finally {
    process.env['PATH'] = path;
  }
});

test('a path that is too long for a socket is refused before anything is created', async () => {
  const long = join(directory, 'x'.repeat(100));
  await expect(startDevEtcd({ directory: long, clock, log })).rejects.toThrow(
    `the state directory's path is too long for ${long}/etcd/client.sock:0: a unix socket's path has at most 107 bytes; set a shorter one with --state`,
  );
  await expect(readdir(directory)).resolves.toEqual([]);
});

/** A process that starts etcd and waits to be killed. */
const musterd = () =>
  startScript(
    `import { startDevEtcd } from './servers/src/dev-etcd/dev-etcd.ts';
    import { createClock } from './host/src/runtime/clock.ts';
    const log = { debug() {}, info() {}, warn() {}, error() {} };
    void startDevEtcd({ directory: ${JSON.stringify(directory)}, clock: createClock(), log })
      .then(() => process.stdout.write('started'));`,
    directory,
  );
