import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { spawnEtcd, untilReady } from './etcd.ts';
import type { Launched } from './etcd.ts';
import { freePort } from './free-port.ts';

/** Several real members of one etcd cluster, on ports of 127.0.0.1. */
export interface TestEtcdCluster {
  readonly endpoints: readonly string[];
  /** Sends SIGKILL. The data stays. */
  kill(member: number): Promise<void>;
  /**
   * Starts a member again after `kill`. It does not wait, because a member is not ready without a
   * majority.
   */
  start(member: number): void;
  /** Makes a member hang (SIGSTOP) or continue (SIGCONT). */
  signal(member: number, signal: 'SIGSTOP' | 'SIGCONT'): void;
  stop(): Promise<void>;
}

/** Starts `size` members and resolves when each of them answers. `etcd` must be on the PATH. */
export async function startEtcdCluster(size: number): Promise<TestEtcdCluster> {
  const directory = await mkdtemp(path.join(tmpdir(), 'muster-etcds-'));
  const members = await Promise.all(
    Array.from({ length: size }, async (_, i) => ({
      name: `m${i}`,
      client: `http://127.0.0.1:${await freePort()}`,
      peer: `http://127.0.0.1:${await freePort()}`,
    })),
  );
  const initial = members.map(({ name, peer }) => `${name}=${peer}`).join(',');
  const children = new Map<number, ChildProcess>();
  const start = (index: number): Launched => {
    const member = members[index];
    if (member === undefined) throw new Error(`there is no member ${index}`);
    const { name, client, peer } = member;
    const flags = {
      name,
      'data-dir': name,
      'listen-client-urls': client,
      'advertise-client-urls': client,
      'listen-peer-urls': peer,
      'initial-advertise-peer-urls': peer,
      'initial-cluster': initial,
      'unsafe-no-fsync': 'true',
      logger: 'zap',
      'log-level': 'error',
    };
    const launched = spawnEtcd(directory, flags);
    children.set(index, launched.child);
    return launched;
  };
  const kill = async (index: number): Promise<void> => {
    const child = children.get(index);
    children.delete(index);
    if (child === undefined || child.exitCode !== null || child.signalCode !== null) return;
    const ended = once(child, 'exit');
    child.kill('SIGKILL');
    await ended;
  };
  const stop = async (): Promise<void> => {
    await Promise.all([...children.keys()].map(kill));
    await rm(directory, { recursive: true, force: true });
  };
  try {
    const started = members.map((_, index) => start(index));
    await Promise.all(started.map((one, i) => untilReady(members[i]?.client ?? '', one)));
  } catch (error) {
    await stop();
    throw error;
  }
  return {
    endpoints: members.map(({ client }) => client),
    kill,
    start: (index) => void start(index),
    signal: (index, signal) => void children.get(index)?.kill(signal),
    stop,
  };
}
