import { execFile, spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { promisify } from 'node:util';
import { EtcdStore } from '../etcd/etcd-store.ts';
import { freePort } from './free-port.ts';

/** A real etcd for one test, with its own temporary directory. */
export interface TestEtcd {
  readonly endpoint: string;
  /** Sends SIGKILL. The data stays. */
  kill(): Promise<void>;
  /**
   * Starts the same etcd again after `kill`, with the same data and endpoint. Resolves when it
   * answers.
   */
  start(): Promise<void>;
  signal(name: 'SIGSTOP' | 'SIGCONT'): void;
  /** Removes the data. Call `kill` first. */
  wipe(): Promise<void>;
  /** Saves a backup as described in the manual. Needs `etcdctl` and `listen: 'tcp'`. */
  backup(): Promise<void>;
  /**
   * Replaces the data with the last backup, as described in the manual. Call `kill` first. With
   * `etcdutl` (etcd 3.5), this raises the revision by 1,000,000,000.
   */
  restore(): Promise<void>;
  /** Ends the process and removes its directory. */
  stop(): Promise<void>;
}

export interface TestEtcdOptions {
  /** `unix` (default) is a socket in the temporary directory, `tcp` a free port of 127.0.0.1. */
  readonly listen?: 'unix' | 'tcp';
  /** Whether etcd syncs writes to disk before it answers, which is slower. Default: false. */
  readonly fsync?: boolean;
  /**
   * Paths of the server's certificate and key. etcd then listens on https://127.0.0.1. Needs `tcp`.
   */
  readonly tls?: { readonly cert: string; readonly key: string };
  /** More flags of etcd, by name without the dashes. */
  readonly flags?: Readonly<Record<string, string>>;
}

const readyMs = 15_000;
const peer = 'unix://peer.sock:0';

/** Starts `etcd`, which must be on the PATH, and resolves when it answers. */
export async function startEtcd({
  listen = 'unix',
  fsync = false,
  tls,
  flags = {},
}: TestEtcdOptions = {}): Promise<TestEtcd> {
  const directory = await mkdtemp(path.join(tmpdir(), 'muster-etcd-'));
  const port = listen === 'tcp' ? await freePort() : 0;
  const url =
    port === 0
      ? 'unix://client.sock:0'
      : `${tls === undefined ? 'http' : 'https'}://127.0.0.1:${port}`;
  const endpoint = port === 0 ? `unix:${directory}/client.sock:0` : url;
  let child: ChildProcess | null = null;
  const kill = async (): Promise<void> => {
    const ending = child;
    child = null;
    if (ending === null || ending.exitCode !== null || ending.signalCode !== null) return;
    const ended = once(ending, 'exit');
    ending.kill('SIGKILL');
    await ended;
  };
  const start = async (): Promise<void> => {
    // etcd does not start if the sockets of a killed process still exist.
    for (const name of ['client.sock:0', 'peer.sock:0']) {
      await rm(path.join(directory, name), { force: true });
    }
    const started = launch(directory, url, {
      ...(fsync ? {} : { 'unsafe-no-fsync': 'true' }),
      ...(tls === undefined ? {} : { 'cert-file': tls.cert, 'key-file': tls.key }),
      ...flags,
    });
    child = started.child;
    await untilReady(endpoint, started, tls);
  };
  const stop = async (): Promise<void> => {
    await kill();
    await rm(directory, { recursive: true, force: true });
  };
  try {
    await start();
  } catch (error) {
    await stop();
    throw error;
  }
  return {
    endpoint,
    kill,
    start,
    stop,
    signal: (name) => void child?.kill(name),
    wipe: () => rm(path.join(directory, 'data'), { recursive: true, force: true }),
    backup: () => saveBackup(directory, endpoint),
    restore: async () => {
      await rm(path.join(directory, 'data'), { recursive: true, force: true });
      await restoreBackup(directory);
    },
  };
}

const run = promisify(execFile);
const asV3 = { ...process.env, ETCDCTL_API: '3' };

async function saveBackup(directory: string, endpoint: string): Promise<void> {
  const file = path.join(directory, 'backup.db');
  await rm(file, { force: true });
  await run('etcdctl', ['--endpoints', endpoint, 'snapshot', 'save', file], { env: asV3 });
}

async function restoreBackup(directory: string): Promise<void> {
  const args = [
    'snapshot',
    'restore',
    'backup.db',
    '--name=test',
    '--data-dir=data',
    `--initial-cluster=test=${peer}`,
    `--initial-advertise-peer-urls=${peer}`,
  ];
  const options = { cwd: directory, env: asV3 };
  const raised = [...args, '--bump-revision=1000000000', '--mark-compacted'];
  await run('etcdutl', raised, options).catch(async (error: unknown) => {
    // etcd 3.4 has no etcdutl and cannot raise the revision.
    if (!String(error).includes('ENOENT')) throw error;
    await run('etcdctl', args, options);
  });
}

export interface Launched {
  readonly child: ChildProcess;
  readonly output: () => string;
}

function launch(directory: string, url: string, more: Readonly<Record<string, string>>): Launched {
  const flags = {
    name: 'test',
    'data-dir': 'data',
    'listen-client-urls': url,
    'advertise-client-urls': url,
    'listen-peer-urls': peer,
    'initial-advertise-peer-urls': peer,
    'initial-cluster': `test=${peer}`,
    // A single member elects itself only after this timeout, which is 1 s by default.
    'election-timeout': '100',
    'heartbeat-interval': '20',
    logger: 'zap',
    'log-level': 'warn',
    ...more,
  };
  return spawnEtcd(directory, flags);
}

/** Starts `etcd`, and keeps the end of its log for the message of a failing test. */
export function spawnEtcd(directory: string, flags: Readonly<Record<string, string>>): Launched {
  const args = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
  const child = spawn('etcd', args, {
    cwd: directory,
    stdio: ['ignore', 'ignore', 'pipe'],
  });
  let output = '';
  child.stderr?.on('data', (chunk: Buffer) => {
    output = (output + chunk.toString()).slice(-4000);
  });
  child.on('error', (error) => {
    output += error.message;
  });
  return { child, output: () => output };
}

/**
 * Resolves when etcd answers.
 * @param tls - the server's certificate, which is also its own CA and the client's certificate
 */
export async function untilReady(
  endpoint: string,
  { child, output }: Launched,
  tls?: TestEtcdOptions['tls'],
): Promise<void> {
  const [cert, key] = await Promise.all([tls?.cert, tls?.key].map(readIfNamed));
  const pem = cert === undefined || key === undefined ? {} : { tls: { ca: cert, cert, key } };
  const until = Date.now() + readyMs;
  let problem: unknown = null;
  while (Date.now() < until && child.exitCode === null) {
    // A client whose connection was refused would pause for a second, so each attempt has its own.
    const store = new EtcdStore({ endpoints: [endpoint], ...pem });
    try {
      await store.txn({ success: [{ type: 'get', range: { key: '/ready', end: null } }] });
      return;
    } catch (error) {
      problem = error;
    } finally {
      await store.close();
    }
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
  throw new Error(`etcd did not get ready: ${String(problem)}\n${output()}`);
}

async function readIfNamed(file: string | undefined): Promise<Buffer | undefined> {
  return file === undefined ? undefined : readFile(file);
}

export { freePort };
export { packagedEtcd } from './packaged-etcd.ts';
