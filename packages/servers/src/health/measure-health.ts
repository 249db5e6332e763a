import { readFile, statfs } from 'node:fs/promises';
import { hostname } from 'node:os';
import { version } from '@muster/core';
import type { EtcdMemberHealth } from '@muster/core/recovery';
import { tlsPaths, serviceUrl } from '@muster/host';
import type { EtcdAdmin } from '@muster/registry';
import { certificateExpiryOf } from '@muster/trust';
import { LocalEtcd } from '../members/local-etcd.ts';
import type { MeasuredHealth } from './local-server-health.ts';

interface OwnServer {
  readonly machine: string;
  readonly address: string;
  readonly state: string;
  readonly maintenance: Pick<EtcdAdmin['maintenance'], 'status'>;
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
  const status = await maintenance.status(serviceUrl(address, 'etcd'));
  const { isLearner, databaseBytes, usedBytes } = status;
  const quotaBytes = await new LocalEtcd(state).runningQuotaBytes();
  return { version: status.version, isLearner, databaseBytes, usedBytes, quotaBytes };
}

async function firstExpiry(state: string): Promise<number> {
  const paths = [tlsPaths(state, 'api').cert, tlsPaths(state, 'etcd').cert];
  const texts = await Promise.all(paths.map((path) => readFile(path, 'utf8')));
  return Math.min(...texts.map((text) => certificateExpiryOf(text)));
}
