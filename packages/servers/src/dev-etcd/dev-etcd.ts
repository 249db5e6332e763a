import { chmod, mkdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { backoffMs } from '@muster/core/runtime/backoff';
import type { Clock } from '@muster/core/runtime/clock';
import { MusterError } from '@muster/core/runtime/errors';
import type { ClockAndLog } from '@muster/core/runtime/log';
import { abortable } from '@muster/core/runtime/signals';
import { withTimeout } from '@muster/core/runtime/timeout';
import { maxSocketPathBytes } from '@muster/host/config/config-values';
import { etcdClientSocketName, etcdSocketNames, isEtcdHealthy, spawnEtcd } from './etcd-child.ts';
import type { EtcdChild } from './etcd-child.ts';
import { stopOrphanedEtcd } from './orphan-process.ts';

const startTimeoutMs = 30_000;
const stopTimeoutMs = 5000;
/** Once etcd has run for this long, its restart backoff is reset. */
const backoffResetMs = 60_000;

/** The etcd of `--dev` could not be started. */
class DevEtcdError extends MusterError {
  readonly code = 'dev-etcd';
}

export interface DevEtcd {
  /** A unix socket. Only users who may enter the state directory can connect. */
  readonly endpoint: string;
  /** Resolves when etcd has ended. Until this call, it is restarted whenever it ends. */
  stop(): Promise<void>;
}

interface DevEtcdOptions extends ClockAndLog {
  /** The state directory. etcd uses the subdirectory `etcd`, which only its owner may enter. */
  readonly directory: string;
}

/**
 * Starts an etcd for a cluster of one machine. Resolves when etcd is healthy.
 * @throws {DevEtcdError} with the end of etcd's log if it exits or is not healthy within 30 s
 */
export async function startDevEtcd(options: DevEtcdOptions): Promise<DevEtcd> {
  const { clock, log } = options;
  const directory = join(options.directory, 'etcd');
  const socket = join(directory, etcdClientSocketName);
  if (Buffer.byteLength(socket) > maxSocketPathBytes) {
    const limit = `a unix socket's path has at most ${maxSocketPathBytes} bytes`;
    throw new DevEtcdError(
      `the state directory's path is too long for ${socket}: ${limit}; set a shorter one with --state`,
    );
  }
  await mkdir(directory, { recursive: true, mode: 0o700 });
  await chmod(directory, 0o700);
  await stopOrphanedEtcd(directory, options);

  const launch = async (): Promise<EtcdChild> => {
    // An etcd that was killed leaves its sockets behind, and the next one could not listen on them.
    for (const name of etcdSocketNames) await rm(join(directory, name), { force: true });
    return spawnEtcd(directory, log);
  };
  const first = await launch();
  await untilHealthy(first, directory, clock);
  log.info({ directory, pid: first.pid }, 'etcd of this musterd answers');
  const stopping = new AbortController();
  const exited = supervise(first, launch, options, stopping.signal);
  return {
    endpoint: `unix:${socket}`,
    stop: async () => {
      stopping.abort();
      await exited;
    },
  };
}

async function untilHealthy(child: EtcdChild, directory: string, clock: Clock): Promise<void> {
  const ended = new AbortController();
  const exit = child.exit.finally(() => ended.abort());
  const deadline = clock.monotonic() + startTimeoutMs;
  while (!ended.signal.aborted) {
    if (await isEtcdHealthy(directory)) return;
    if (clock.monotonic() > deadline) {
      await stopChild(child, clock);
      throw new DevEtcdError(errorText('did not answer within 30 s', child));
    }
    await clock.sleep(20, ended.signal);
  }
  const how = await exit;
  if (child.pid === undefined) {
    throw new DevEtcdError(`setpriv cannot be run (${how}); it is part of util-linux`);
  }
  if (child.status() === 127) {
    throw new DevEtcdError('etcd is not installed; on Debian it is in the package etcd-server');
  }
  throw new DevEtcdError(errorText(`ended while it started (${how})`, child));
}

function errorText(what: string, child: EtcdChild): string {
  const lines = child.lastLines();
  if (lines.length === 0) return `etcd ${what} and logged nothing`;
  return [`etcd ${what}; its last lines were:`, ...lines].join('\n  ');
}

/** Restarts etcd whenever it ends, with a growing delay. Stops it when the signal aborts. */
async function supervise(
  child: EtcdChild,
  launch: () => Promise<EtcdChild>,
  { clock, log }: DevEtcdOptions,
  signal: AbortSignal,
): Promise<void> {
  let failures = 0;
  for (;;) {
    const startedAt = clock.monotonic();
    const how = await abortable(child.exit, signal).catch(() => null);
    if (how === null) return stopChild(child, clock);
    failures = clock.monotonic() - startedAt > backoffResetMs ? 1 : failures + 1;
    log.error({ how, lines: child.lastLines() }, 'etcd ended; it is started again');
    await clock.sleep(backoffMs(failures, 200, 10_000), signal);
    if (signal.aborted) return;
    try {
      child = await launch();
    } catch (err) {
      log.error({ err }, 'etcd could not be started again');
    }
  }
}

async function stopChild(child: EtcdChild, clock: Clock): Promise<void> {
  child.kill('SIGTERM');
  if ((await withTimeout(child.exit, stopTimeoutMs, clock)) !== null) return;
  child.kill('SIGKILL');
  await child.exit;
}
