import type { Revision } from '@muster/core/model/unit';
import type { Restore } from '@muster/core/recovery/restore';
import { isDatabaseFull } from '@muster/core/recovery/server-health';
import type { VerifiedEtcdReport } from '@muster/servers/notices/ask-machines';

export type SurveyedStoreReport = Omit<VerifiedEtcdReport, 'notice' | 'health' | 'cluster'>;

/** Reported revisions above this are ignored as bogus: no clock yields one before the year 2100. */
const maxRevision = 2 ** 52;

/** The state of a cluster as its machines report it before a restore. */
export interface PreRestoreSurvey {
  /** The response of each machine's musterd, by address. */
  readonly reports: ReadonlyMap<string, SurveyedStoreReport>;
  /** The addresses of the other servers whose etcd has a majority. */
  readonly majorities: readonly string[];
  /** The state of this machine's own etcd. Null if it has none, or none with a quorum. */
  readonly ownStore: { readonly restore: Restore | null; readonly alerts?: string } | null;
}

export interface RestoreParameters {
  /** The id and the address of this machine. */
  readonly self: { readonly id: string; readonly address: string };
  /** The hash of the backup file. Null for `recover`, which uses the server's own data. */
  readonly fileHash: string | null;
  readonly isForced: boolean;
  readonly hasNewKeys?: boolean;
  /** For `recover`, the revision of this server's data. Null if it is not known yet. */
  readonly ownRevision: Revision | null;
}

/**
 * `free`: the restore may proceed. `done`: the same restore was already made, and is on hold.
 * `works` and `newer` refuse it because the machine at `address` has a working cluster or newer
 * data. `forced`: `--force` has overridden such a refusal.
 */
export type RestoreVerdict =
  | { readonly type: 'free' | 'forced' | 'done' }
  | { readonly type: 'works' | 'newer'; readonly address: string };

/** Decides whether a restore may go on. */
export function evaluateRestore(
  survey: PreRestoreSurvey,
  attempt: RestoreParameters,
): RestoreVerdict {
  const { self, fileHash, isForced, ownRevision } = attempt;
  const last = survey.ownStore?.restore;
  const held = last?.hold === 'held' && last.server === self.id ? last : null;
  // An earlier restore that is still on hold is reused, unless a machine has newer data than it, or
  // `--force` or `--new-keys` was added since.
  const isEnough =
    held !== null &&
    highestSeenRevision(survey) < held.firstRevision &&
    (held.isForced || !isForced) &&
    (held.hasNewKeys === true || attempt.hasNewKeys !== true);
  if (isEnough && held.fileHash === fileHash) return { type: 'done' };
  // A restore that is on hold has had no effect yet, so the operator may replace it with another.
  const replaced = held !== null && (fileHash !== null || held.fileHash === null) ? held.id : null;
  const reports = [...survey.reports];
  const [working] = [
    ...survey.majorities,
    ...(survey.ownStore !== null && replaced === null ? [self.address] : []),
    ...reports
      .filter(([, each]) => each.isStoreWorking && each.restore?.id !== replaced)
      .map(([address]) => address),
  ];
  const [newest] = reports
    .filter(([address]) => address !== self.address)
    .map(([address, { data }]) => ({ address, revision: data?.revision ?? 0 }))
    .filter(({ revision }) => ownRevision !== null && revision > ownRevision)
    .toSorted((a, b) => b.revision - a.revision);
  if (isForced && (working ?? newest) !== undefined) return { type: 'forced' };
  if (working !== undefined) return { type: 'works', address: working };
  return newest === undefined ? { type: 'free' } : { type: 'newer', address: newest.address };
}

/**
 * A machine sends an empty report if its store has revoked the caller. It believes that of a new
 * certificate only while the store works, and its notice says which restore has made that store.
 */
export function interpretReport(report: VerifiedEtcdReport): SurveyedStoreReport {
  if (report.cluster !== null || report.servers.length > 0) return report;
  return { ...report, isStoreWorking: true, restore: report.notice?.restore ?? null };
}

/** Returns the highest revision that a machine has acted on. */
export function highestSeenRevision({ reports }: Pick<PreRestoreSurvey, 'reports'>): Revision {
  const all = [...reports.values()].map(({ revision }) => revision);
  return Math.max(0, ...all.filter((revision) => revision < maxRevision));
}

/** Doubles a quota until the database fits. A backup does not say which quota its cluster had. */
export function quotaForDatabase(databaseBytes: number, quotaBytes: number): number {
  const isFull = isDatabaseFull({ member: { databaseBytes, quotaBytes } });
  return isFull ? quotaForDatabase(databaseBytes, 2 * quotaBytes) : quotaBytes;
}
