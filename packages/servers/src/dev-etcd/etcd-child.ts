import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { httpRequestOnce } from '@muster/client/exchange';
import type { Log } from '@muster/core/runtime/log';
import { startProgram } from '@muster/systemd/programs/run-program';

/**
 * The names of the sockets in etcd's directory. etcd requires a port and makes `:0` a part of the
 * file name.
 */
export const etcdClientSocketName = 'client.sock:0';
const peerSocket = 'peer.sock:0';
export const etcdSocketNames = [etcdClientSocketName, peerSocket];

/** etcd has to advertise an http address. In a cluster of one machine nobody connects to it. */
const unusedAddress = 'http://127.0.0.1:1';

const etcdArguments = [
  // etcd 3.5 has only this logger, but for etcd 3.4 it is not the default.
  ['--logger', 'zap'],
  ['--data-dir', 'data'],
  ['--listen-client-urls', `unix://${etcdClientSocketName}`],
  ['--advertise-client-urls', unusedAddress],
  ['--listen-peer-urls', `unix://${peerSocket}`],
  ['--initial-advertise-peer-urls', unusedAddress],
  ['--initial-cluster', `default=${unusedAddress}`],
].flat();

const maxLines = 10;

/** Returns the path of the etcd in muster's package, or else `etcd`, to be found in PATH. */
export function etcdProgram(): string {
  const packaged = '/usr/lib/muster/etcd';
  return existsSync(packaged) ? packaged : 'etcd';
}

/** An etcd process. */
export interface EtcdChild {
  /** Undefined if etcd could not be started. `exit` then has the reason. */
  readonly pid: number | undefined;
  /** Resolves with a description of etcd's exit, for example `status 1`. Never rejects. */
  readonly exit: Promise<string>;
  /** Returns the exit status, or null if etcd still runs or was killed by a signal. */
  status(): number | null;
  /** Returns the last lines of etcd's log. */
  lastLines(): readonly string[];
  kill(signal: 'SIGTERM' | 'SIGKILL'): void;
}

/**
 * Starts etcd in a directory. It listens only on unix sockets there. setpriv(1) makes it end with
 * this process, even after a crash; Node has no such option. etcd gets its own session, so that
 * Ctrl-C in the terminal ends musterd first.
 */
export function spawnEtcd(directory: string, log: Log): EtcdChild {
  const child = startProgram(['setpriv', '--pdeathsig', 'TERM', etcdProgram(), ...etcdArguments], {
    cwd: directory,
    env: etcdEnvironment(),
    detached: true,
  });
  const lines: string[] = [];
  for (const input of [child.stdout, child.stderr]) {
    createInterface({ input }).on('line', (line) => {
      log.debug({ line }, 'etcd says');
      lines.push(line);
      if (lines.length > maxLines) lines.shift();
    });
  }
  const exit = new Promise<string>((resolve) => {
    child.once('error', (error) => resolve(error.message));
    child.once('close', (status, signal) => resolve(signal ?? `status ${status}`));
  });
  return {
    pid: child.pid,
    exit,
    status: () => child.exitCode,
    lastLines: () => [...lines],
    kill: (signal) => {
      // If the spawn has failed there is no pid, and the signal could hit musterd's process group.
      if (child.pid !== undefined) child.kill(signal);
    },
  };
}

/** Returns a minimal environment, because inherited ETCD_… variables would configure etcd. */
function etcdEnvironment(): NodeJS.ProcessEnv {
  const env: NodeJS.ProcessEnv = { PATH: process.env['PATH'] };
  // On other architectures than x64, etcd 3.4 starts only with this variable.
  return process.arch === 'x64' ? env : { ...env, ETCD_UNSUPPORTED_ARCH: process.arch };
}

/** Tells whether the etcd in a directory answers and has a leader. */
export async function isEtcdHealthy(directory: string): Promise<boolean> {
  const options = { socketPath: join(directory, etcdClientSocketName), limitMs: 2000 };
  const request = httpRequestOnce(new URL('http://localhost/health'), options);
  return (await request.catch(() => null))?.status === 200;
}
