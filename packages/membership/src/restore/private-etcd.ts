import { once } from 'node:events';
import { mkdir, writeFile } from 'node:fs/promises';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { messageOf } from '@muster/core/runtime/errors';
import type { EtcdOptions } from '@muster/registry/etcd/etcd-store';
import { startProgram } from '@muster/systemd/programs/run-program';
import { issueTemporaryRootCertificate } from '@muster/trust/certificates';
import { SetupError } from '../setup/setup.ts';

/** The work directory and the etcd program of a restore. Staging changes no file elsewhere. */
export interface RestoreWorkspace {
  readonly directory: string;
  /** The path of etcd. etcdutl is in the same directory. */
  readonly etcd: string;
}

/** A process of etcd or etcdutl. It ends with this process, even after a crash. */
export interface EtcdProcess {
  /** Resolves with its standard output. @throws {SetupError} if it fails */
  readonly output: () => Promise<string>;
  /** Polls `probe` until it returns true, ignoring its errors. Throws if the process exits. */
  readonly until: (probe: () => Promise<boolean>) => Promise<void>;
  readonly end: (signal: 'SIGTERM' | 'SIGKILL') => Promise<void>;
}

/** A database of some gigabytes takes minutes to open on a slow disk. */
const startTimeoutMs = 600_000;
/** setpriv(1) exits with this status if the program does not exist. */
const notFoundStatus = 127;

/** Flags for an etcd that no other member can reach, and that has no quota. */
export const isolatedEtcdFlags = {
  'listen-peer-urls': 'unix://peer.sock:0',
  'quota-backend-bytes': -1,
  'enable-grpc-gateway': false,
  'log-level': 'error',
};

export function startEtcdProgram(
  { directory, etcd }: RestoreWorkspace,
  [program, ...words]: readonly ['etcd' | 'etcdutl', ...string[]],
  options: Readonly<Record<string, string | number | boolean>>,
): EtcdProcess {
  const path = program === 'etcd' ? etcd : `${etcd}utl`;
  const flags = Object.entries(options).map(([name, value]) => `--${name}=${value}`);
  // Inherited ETCD_… variables would configure etcd. setpriv(1) kills it when this process dies.
  const child = startProgram(['setpriv', '--pdeathsig', 'KILL', path, ...words, ...flags], {
    cwd: directory,
    env: { PATH: process.env['PATH'] },
  });
  let [stdout, stderr, hasEnded] = ['', '', false];
  child.stdout.on('data', (chunk) => (stdout += String(chunk)));
  child.stderr.on('data', (chunk) => (stderr = (stderr + String(chunk)).slice(-65_536)));
  const ended = once(child, 'close')
    .catch((error: unknown) => (stderr = messageOf(error)))
    .finally(() => (hasEnded = true));
  const failure = (): SetupError => {
    if (child.exitCode === notFoundStatus)
      return new SetupError(`${program} is not installed; muster's Debian package includes it`);
    const lines = stderr.trim().split('\n');
    // The last line of a crash of Go is part of the stack trace, so look for its first line.
    const crash = lines.find((line) => /^(?:panic|fatal error):/.test(line));
    const why = crash === undefined ? (lines.at(-1) ?? '') : `it seems damaged: ${crash}`;
    const how = why.slice(0, 400) || (child.signalCode ?? `status ${child.exitCode}`);
    return new SetupError(
      `${program} cannot use this data (${how}); if the disk has room, restore another backup`,
    );
  };
  return {
    output: async () => {
      await ended;
      if (child.exitCode !== 0) throw failure();
      return stdout;
    },
    until: async (probe) => {
      for (const began = performance.now(); ; await sleep(50)) {
        const result = await probe().catch(messageOf);
        if (result === true) return;
        if (hasEnded) throw failure();
        if (performance.now() - began < startTimeoutMs) continue;
        const why = result === false ? '' : ` (${result})`;
        throw new SetupError(`etcd has not opened the data${why}; run this command again`);
      }
    },
    end: async (signal) => {
      if (child.pid !== undefined) child.kill(signal);
      await ended;
    },
  };
}

/**
 * Starts etcd on restored data, on loopback. The data's own authorities are not known before it is
 * open, so this etcd trusts a throwaway authority, whose only certificate is for the user `root`.
 * @returns the process, which may not answer yet, and the options of its client
 */
export async function startPrivateEtcd(
  place: RestoreWorkspace,
  { data, name }: { readonly data: string; readonly name: string },
): Promise<{ readonly child: EtcdProcess; readonly options: EtcdOptions }> {
  const { ca, cert, key } = await issueTemporaryRootCertificate(Date.now());
  await mkdir(join(place.directory, 'private'), { recursive: true, mode: 0o700 });
  for (const [file, text] of Object.entries({ ca, cert, key }))
    await writeFile(join(place.directory, 'private', file), text, { mode: 0o600 });
  const url = `https://127.0.0.1:${await freePort()}`;
  const child = startEtcdProgram(place, ['etcd'], {
    ...isolatedEtcdFlags,
    name,
    'data-dir': data,
    'listen-client-urls': url,
    'advertise-client-urls': url,
    'client-cert-auth': true,
    'trusted-ca-file': 'private/ca',
    'cert-file': 'private/cert',
    'key-file': 'private/key',
  });
  const tls = { ca: Buffer.from(ca), cert: Buffer.from(cert), key: Buffer.from(key) };
  return { child, options: { endpoints: [url], tls } };
}

async function freePort(): Promise<number> {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const address = server.address();
  await once(server.close(), 'close');
  return typeof address === 'object' && address !== null ? address.port : 0;
}
