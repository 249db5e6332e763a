import { rm } from 'node:fs/promises';
import { isMachineRole } from '@muster/core/model/access';
import type { Authorities, Identity } from '@muster/core/model/access';
import type { Origin } from '@muster/core/model/unit';
import type { RestoreNotice } from '@muster/core/recovery/notice';
import type { Restore } from '@muster/core/recovery/restore';
import { tlsPaths } from '@muster/host/config/membership';
import { readFileIfPresent } from '@muster/host/state-files/atomic-file';
import type { BackupClusterInfo } from '@muster/registry/members/restored-data';
import { LocalEtcd } from '@muster/servers/members/local-etcd';
import { findAuthority } from '@muster/servers/members/renew-certificates';
import { oldCaNoticeFile } from '@muster/servers/notices/old-ca-notices';
import type { RestoreNoticeWithCertificate } from '@muster/servers/notices/old-ca-notices';
import { signRestoreNotice } from '@muster/servers/notices/signed-notice';
import { createAuthorities, issueCertificates } from '@muster/trust/certificates';
import { caFingerprintOf, createKey, publicKeyOf } from '@muster/trust/keys';
import { etcdUserOf } from '@muster/trust/names';
import { SetupError } from '../setup/setup.ts';
import type { Setup } from '../setup/setup.ts';
import type { PreRestoreSurvey } from './evaluate-restore.ts';
import type { RestoredEtcdData, RestoreTargetMachine } from './stage-snapshot.ts';
import { issueServerCertificates } from './take-over.ts';

export const newKeysWarning =
  '--new-keys ends all logins and tokens, and each other machine has to join with a new token.';

/** No machine considers a certificate of this generation revoked. */
const highestGeneration = 2 ** 32 - 1;

/**
 * Returns the CAs that the cluster's machines trust. They differ from those of the data if that is
 * a backup from before an earlier `--new-keys`, and only a server has their keys then.
 */
export async function authoritiesInUse(
  state: string,
  { authorities: saved }: BackupClusterInfo,
): Promise<Authorities> {
  const etcd = new LocalEtcd(state);
  const inUse = { ...saved };
  for (const use of ['api', 'etcd'] as const) {
    const cert = etcd.hasData() ? await readFileIfPresent(tlsPaths(state, use).ca) : null;
    if (cert !== null && caFingerprintOf(cert) !== caFingerprintOf(saved[use].cert))
      inUse[use] = (await findAuthority(etcd.database, cert)) ?? saved[use];
  }
  return inUse;
}

/**
 * Checks that the restore has the key of the CA that this machine trusts. Without it, a working
 * cluster neither answers the survey nor follows the notice.
 * @throws {SetupError} unless the restore is forced
 */
export async function checkKeysInUse(
  { config, membership, say }: Pick<Setup, 'config' | 'membership' | 'say'>,
  inUse: Authorities,
  isForced: boolean,
): Promise<void> {
  const ca = membership && (await readFileIfPresent(tlsPaths(config.state, 'api').ca));
  if (ca === null || caFingerprintOf(ca) === caFingerprintOf(inUse.api.cert)) return;
  const problem = "lacks the cluster's current keys, so it cannot ask or stop the other servers";
  if (!isForced) {
    throw new SetupError(
      `this machine ${problem}; restore on a server that has its data, or turn all servers off and add --force`,
    );
  }
  say(`This machine ${problem}. Turn them off, or the cluster will run twice.`);
}

interface KeyReplacement {
  /** The directory with the staged files. */
  readonly files: string;
  readonly server: RestoreTargetMachine;
  readonly record: Pick<Restore, 'id' | 'firstRevision' | 'at'>;
  readonly survey: Pick<PreRestoreSurvey, 'reports'>;
}

/**
 * Gives restored data new CAs, and its only server a new key and certificates. It changes only
 * staged files, so the keys are replaced together with the data or not at all.
 */
export async function replaceKeys(
  { config: { state }, step }: Pick<Setup, 'step'> & { config: Pick<Setup['config'], 'state'> },
  { saved, data, admin }: RestoredEtcdData,
  { files, server, record, survey }: KeyReplacement,
): Promise<void> {
  step('replacing the keys');
  const { id, firstRevision, at: now } = record;
  const authorities = await createAuthorities(saved.authorities.cluster, now);
  await rm(tlsPaths(files, 'api').key);
  const holder = await issueServerCertificates(files, { ...saved, authorities }, { server, now });
  // The records are read again, because the restore may have added revocations.
  const others = ((await data.read()) ?? saved).holders.filter(({ name }) => name !== server.id);
  const retired = others.map((each) => retire(each, holder.origin, now));
  await data.replaceAuthorities(authorities, [holder, ...retired]);
  await admin.users.resetTo(etcdUserOf(holder));

  const notice: RestoreNotice = {
    cluster: saved.clusterId,
    // The notice is always forced, because old servers that regain a majority must not go on.
    restore: { id, firstRevision, server: server.id, isForced: true, hasNewKeys: true },
    isHeld: true,
    servers: [server.address],
    revision: firstRevision,
    at: now,
  };
  // Some machines may have missed an earlier change of keys, so its notices stay.
  const earlier = (await oldCaNoticeFile(state).loadOr(() => null))?.notices ?? [];
  const notices = new Map(earlier.map((each) => [each.ca, each]));
  for (const old of [saved.authorities, await authoritiesInUse(state, saved)])
    notices.set(old.api.cert, await signWithOldCa(old, holder, notice));
  const reported = [...survey.reports.values()].flatMap(({ machines }) => machines);
  const machines = [...new Map(reported.map((each) => [each.address, each])).values()];
  await oldCaNoticeFile(files).save({ notices: [...notices.values()].toReversed(), machines });
}

/** A login is revoked. A machine is not, because the cluster would no longer expect it back. */
function retire(holder: Identity, origin: Origin, now: number): Identity {
  if (!isMachineRole(holder.role)) return { ...holder, revoked: holder.revoked ?? origin };
  return { ...holder, hasOldKeys: true, expiresAt: Math.min(holder.expiresAt, now) };
}

async function signWithOldCa(
  old: Authorities,
  holder: Identity,
  notice: RestoreNotice,
): Promise<RestoreNoticeWithCertificate> {
  const key = createKey();
  const sender = { ...holder, generation: highestGeneration };
  const { ca, cert } = await issueCertificates(old, sender, { publicKey: publicKeyOf(key) });
  return { ...signRestoreNotice(notice, old.api.key), ca, cert, key };
}
