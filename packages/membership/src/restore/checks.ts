import { lstat, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { UnpackedBackup } from '@muster/cluster-backup/unpack';
import { InvalidInputError, errorCodeOrText } from '@muster/core/runtime/errors';
import { manualPage } from '@muster/core/runtime/manual';
import { decodeLeniently } from '@muster/core/text/decode-text';
import { tlsPaths } from '@muster/host/config/membership';
import type { Membership } from '@muster/host/config/membership';
import { currentListenAddress } from '@muster/host/config/own-address';
import { readFileIfPresent } from '@muster/host/state-files/atomic-file';
import { EtcdIdentityFile } from '@muster/host/state-files/store-identity-file';
import type { BackupClusterInfo } from '@muster/registry/members/restored-data';
import { LocalEtcd } from '@muster/servers/members/local-etcd';
import { caFingerprintOf } from '@muster/trust/keys';
import {
  checkCanRunEtcd,
  checkPortIsFree,
  configuredAddress,
  defaultAddress,
} from '../setup/checks.ts';
import { clusterIdOfLocalUnits } from '../setup/local-state.ts';
import { SetupError } from '../setup/setup.ts';
import type { Setup } from '../setup/setup.ts';
import type { RestoreTargetMachine } from './stage-snapshot.ts';

/** The clock skew that is tolerated between this machine and the one that saved the backup. */
const skewMs = 60_000;

const ownEtcdProblem = `this machine belongs to a cluster whose etcd you operate: restore that etcd, and run "musterctl accept" (see ${manualPage('docs/reference/backups.md')})`;

/**
 * Checks that this machine can become the server, and chooses its address.
 * @param request - null for a dry run, which checks nothing
 * @throws {SetupError}
 */
export async function checkRestoreTarget(
  setup: Setup,
  request: { readonly address?: string } | null,
): Promise<RestoreTargetMachine> {
  const { config, facts, membership } = setup;
  const { id, hostname } = facts;
  if (request === null) return { id, hostname, address: '127.0.0.1' };
  if (membership !== null && membership.etcd !== null) throw new SetupError(ownEtcdProblem);
  const former = membership && (await currentListenAddress(membership));
  const address =
    (await configuredAddress(setup, request.address)) ?? former ?? (await defaultAddress());
  const problem =
    (address === former ? null : await checkPortIsFree(address, 'api')) ??
    (await checkCanRunEtcd(setup, address));
  if (problem !== null) throw new SetupError(problem);
  // A mount point cannot be renamed, which would otherwise fail in the middle of the switch.
  const etcd = join(config.state, 'etcd');
  const [outer, inner] = await Promise.all([lstat(config.state), lstat(etcd).catch(() => null)]);
  if (inner !== null && inner.dev !== outer.dev) {
    throw new SetupError(
      `${etcd} is a mount point, so it cannot be set aside; mount that disk at ${config.state}, with the same files`,
    );
  }
  return { id, hostname, address };
}

/** Returns the membership of a server with data. @throws {SetupError} on any other machine */
export function requireServerWithData({ config, membership }: Setup): Membership {
  if (membership !== null && membership.etcd !== null) throw new SetupError(ownEtcdProblem);
  if (membership?.role === 'server' && new LocalEtcd(config.state).hasData()) return membership;
  throw new SetupError(
    'this machine has no data of a cluster: run "musterctl recover" on a server that has, or "musterctl restore FILE" here',
  );
}

/**
 * @throws {SetupError} if this machine, its data or its units are another cluster's, or if the
 *   restore would bring back keys that were replaced
 */
export async function assertSameCluster(
  setup: Setup,
  saved: BackupClusterInfo,
  hasNewKeys: boolean,
): Promise<void> {
  const { config, membership } = setup;
  const isSetUp = membership !== null || (await new LocalEtcd(config.state).token()) !== null;
  const ca = isSetUp ? await readFileIfPresent(tlsPaths(config.state, 'api').ca) : null;
  const isOtherCa =
    ca !== null && caFingerprintOf(ca) !== caFingerprintOf(saved.authorities.api.cert);
  if (!isOtherCa && ((await clusterIdOfLocalUnits(setup)) ?? saved.clusterId) === saved.clusterId)
    return;
  const known = await new EtcdIdentityFile(config.state).load().catch(() => null);
  if (known?.clusterId === saved.clusterId) {
    if (hasNewKeys) return;
    throw new SetupError(
      'the backup has other keys than this machine, so one of them is from before "--new-keys"; add --new-keys, which leaves both invalid',
    );
  }
  const leave = membership === null ? 'leave --force' : 'leave';
  throw new SetupError(
    `the backup is of the cluster ${saved.authorities.cluster}, and this machine belongs to another one; run "musterctl ${leave}" first`,
  );
}

/**
 * Checks the clock, from which the new revision and the certificates are derived.
 * @returns when the backup was saved. For a plain snapshot, that is the last time in its records.
 * @throws {SetupError} if the clock is before that
 */
export function assertClockAfterBackup(
  { holders, machines }: BackupClusterInfo,
  { manifest }: Pick<UnpackedBackup, 'manifest'>,
  now: number,
): number {
  // Only the timestamps of servers count, because a worker's clock may be wrong.
  const servers = new Set(holders.filter(({ role }) => role === 'server').map(({ name }) => name));
  const times = [
    ...holders.map(({ origin }) => origin.at ?? 0),
    ...machines.filter(({ id }) => servers.has(id)).map(({ at }) => at ?? 0),
  ];
  const savedAt = manifest?.savedAt ?? Math.max(0, ...times);
  if (savedAt <= now + skewMs) return savedAt;
  const [own, saved] = [now, savedAt].map((ms) => new Date(ms).toISOString());
  throw new SetupError(
    `the clock of this machine (${own}) is before the time of the backup (${saved}); set the clock`,
  );
}

/** Reads a key file of the encryption tool age. Its errors never contain the key. */
export async function readAgeKeyFile(path: string): Promise<string> {
  const secretKey = /AGE-SECRET-KEY-(?:PQ-)?1/;
  const bytes = await readFile(path).catch((error: unknown) => {
    throw new InvalidInputError(
      secretKey.test(path)
        ? '--identity takes the name of a key file, not the key itself'
        : `cannot read --identity ${path} (${errorCodeOrText(error)})`,
    );
  });
  const text = decodeLeniently(bytes);
  if (secretKey.test(text)) return text;
  throw new InvalidInputError(
    `--identity ${path} has no secret key of age: name the file that age-keygen has written, or run "age -d" on the backup first`,
  );
}
