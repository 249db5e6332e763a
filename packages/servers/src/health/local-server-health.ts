import { readFile, statfs } from 'node:fs/promises';
import { hostname } from 'node:os';
import { isDeepStrictEqual } from 'node:util';
import type {
  EtcdMemberHealth,
  ExtraServerHealth,
  ServerHealth,
} from '@muster/core/recovery/server-health';
import type { Unsubscribe } from '@muster/core/runtime/clock';
import { Listeners } from '@muster/core/runtime/listeners';
import { version } from '@muster/core/runtime/version';
import { serviceUrl, tlsPaths } from '@muster/host/config/membership';
import type { EtcdAdmin } from '@muster/registry/members/etcd-admin';
import { certificateExpiryOf } from '@muster/trust/validity';
import { LocalEtcd } from '../members/local-etcd.ts';

interface OwnServer {
  readonly machine: string;
  readonly address: string;
  readonly state: string;
  readonly maintenance: Pick<EtcdAdmin['maintenance'], 'sharedStatus'>;
}

/** The fields of a server's health that its periodic health check measures. */
type MeasuredHealth = Omit<ServerHealth, keyof ExtraServerHealth>;

/** Collects what the loops of musterd know about the health of this server. */
export class LocalServerHealth {
  readonly #changed = new Listeners();
  #reported: ExtraServerHealth = {};
  #measured: MeasuredHealth | null = null;

  /** Returns the latest health, unrounded. Null on a worker, and before the first health check. */
  current(): ServerHealth | null {
    return this.#measured && { ...this.#measured, ...this.#reported };
  }

  /** Merges these fields into the health. A field that is `undefined` is removed. */
  report(parts: ExtraServerHealth): void {
    const merged = { ...this.#reported, ...parts };
    if (JSON.stringify(merged) === JSON.stringify(this.#reported)) return;
    this.#reported = merged;
    this.#changed.call();
  }

  setMeasured(measured: MeasuredHealth): void {
    if (isDeepStrictEqual(measured, this.#measured)) return;
    this.#measured = measured;
    this.#changed.call();
  }

  /** Calls the listener when `current()` changes, which may happen at every health check. */
  onChange(listener: () => void): Unsubscribe {
    return this.#changed.add(listener);
  }
}

/** Measures this server's etcd member, free disk space and certificate expiry. Never rejects. */
export async function measureHealth(own: OwnServer): Promise<MeasuredHealth> {
  const { machine, address, state } = own;
  const [member, disk, certificateExpiresAt] = await Promise.all([
    measureMember(own).catch(() => null),
    statfs(state).catch(() => null),
    firstExpiry(state).catch(() => null),
  ]);
  const identity = { machine, hostname: hostname(), address, version };
  return { ...identity, member, freeBytes: disk && disk.bavail * disk.bsize, certificateExpiresAt };
}

async function measureMember(own: OwnServer): Promise<EtcdMemberHealth> {
  const { address, state, maintenance } = own;
  const status = await maintenance.sharedStatus(serviceUrl(address, 'etcd'));
  const { isLearner, databaseBytes, usedBytes } = status;
  const quotaBytes = await new LocalEtcd(state).runningQuotaBytes();
  return { version: status.version, isLearner, databaseBytes, usedBytes, quotaBytes };
}

async function firstExpiry(state: string): Promise<number> {
  const paths = [tlsPaths(state, 'api').cert, tlsPaths(state, 'etcd').cert];
  const texts = await Promise.all(paths.map((path) => readFile(path, 'utf8')));
  return Math.min(...texts.map((text) => certificateExpiryOf(text)));
}
