import type { Revision } from '@muster/core';
import { isDatabaseFull } from '@muster/core/recovery';
import type { Restore, StoreReport } from '@muster/core/recovery';

export type Report = Omit<StoreReport, 'notice' | 'health' | 'cluster'>;

/** No clock gives such a revision before the year 2100, and one above it could not be counted on. */
const maxRevision = 2 ** 52;

/** What the machines of a cluster have said. */
export interface Survey {
  /** The answers of their musterd, by address. */
  readonly reports: ReadonlyMap<string, Report>;
  /** The addresses of the other servers whose etcd has a majority. */
  readonly majorities: readonly string[];
  /** null: this machine has no etcd with a majority. */
  readonly ownStore: { readonly restore: Restore | null } | null;
}

export interface Attempt {
  /** The id and the address of this machine. */
  readonly self: { readonly id: string; readonly address: string };
  /** As `Restore.fileHash`. */
  readonly fileHash: string | null;
  readonly isForced: boolean;
  /** For `recover`: the revision of this server's data. null: it is not known yet. */
  readonly ownRevision: Revision | null;
}

/**
 * `done`: the same restore has been made, and is held. `works` and `newer` refuse the restore, and have
 * the address of the machine that is the reason. `forced`: `--force` has overruled one of them.
 */
export type Verdict =
  | { readonly type: 'free' | 'forced' | 'done' }
  | { readonly type: 'works' | 'newer'; readonly address: string };

/** Decides whether a restore may go on. */
export function judgeRestore(survey: Survey, attempt: Attempt): Verdict {
  const { self, fileHash, isForced, ownRevision } = attempt;
  const last = survey.ownStore?.restore;
  const held = last?.hold === 'held' && last.server === self.id ? last : null;
  // Machines that are ahead of a restore do not follow it, and those that work only a forced one.
  const isEnough =
    held !== null && highestRevision(survey) < held.firstRevision && (held.isForced || !isForced);
  if (isEnough && held.fileHash === fileHash) return { type: 'done' };
  // Nothing has followed from a restore that is held, so the operator may make another in its place.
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

/** Returns the highest revision that a machine has acted on. */
export function highestRevision({ reports }: Pick<Survey, 'reports'>): Revision {
  const all = [...reports.values()].map(({ revision }) => revision);
  return Math.max(0, ...all.filter((revision) => revision < maxRevision));
}

/** Doubles a quota until the database fits. A backup does not say which quota its cluster had. */
export function quotaFor(databaseBytes: number, quotaBytes: number): number {
  const isFull = isDatabaseFull({ member: { databaseBytes, quotaBytes } });
  return isFull ? quotaFor(databaseBytes, 2 * quotaBytes) : quotaBytes;
}
