import { isRevoked } from '@muster/core/model/access';
import type { Identity } from '@muster/core/model/access';
import type { Origin } from '@muster/core/model/unit';
import type { Revocation } from '@muster/core/recovery/notice';
import type { RestoredRevocations } from '@muster/core/recovery/restore';
import type { VerifiedEtcdReport } from '@muster/servers/notices/ask-machines';
import { SetupError } from '../setup/setup.ts';

export interface RevocationSources {
  /** The identities in the backup, without that of the restoring machine. */
  readonly holders: readonly Identity[];
  /** The revocations on this machine's disk. Undefined if it has none. */
  readonly own: readonly Revocation[] | undefined;
  readonly reports: readonly Pick<
    VerifiedEtcdReport,
    'machine' | 'role' | 'generation' | 'revocations'
  >[];
  /** The names or host names of `--revoke`. */
  readonly requested: readonly string[];
  readonly hasNewKeys?: boolean;
  readonly origin: Origin;
}

/**
 * Decides which identities of a backup are revoked before its API opens. This machine, the servers
 * and the operator are believed. What only workers say is reported.
 * @throws {SetupError} if a requested name is not in the backup
 */
export function carryRevocations(sources: RevocationSources): {
  readonly revoked: readonly Identity[];
  readonly summary: RestoredRevocations;
} {
  const { holders, requested, hasNewKeys, origin } = sources;
  // New keys end all certificates anyway, and a report may come from the thief of the old ones.
  const { own, reports }: Pick<RevocationSources, 'own' | 'reports'> = hasNewKeys
    ? { own: [], reports: [] }
    : sources;
  const named = requested.flatMap((text) => {
    const found = holders.filter(({ name, hostname }) => text === name || text === hostname);
    if (found.length > 0) return found;
    throw new SetupError(
      `--revoke ${text}: the backup has no such login or other machine; --dry-run lists them`,
    );
  });
  const byName = new Map(holders.map((holder) => [holder.name, holder]));
  const servers = reports.filter(
    ({ machine, role, generation }) =>
      role === 'server' &&
      !isRevoked(byName.get(machine) ?? null, generation) &&
      highestGeneration([...named, ...(own ?? [])], machine) < generation,
  );
  const lists = [own, ...servers.map(({ revocations }) => revocations)].filter(
    (list) => list !== undefined,
  );
  const believed = [...named, ...lists.flat()];
  const claimed = reports.flatMap(({ revocations = [] }) => revocations);
  const valid = holders.filter((holder) => holder.revoked === undefined);
  // The record takes the highest revoked generation, so that a new token does not reuse it.
  const revoked = valid.flatMap((holder) => {
    const generation = highestGeneration(believed, holder.name);
    return generation < holder.generation ? [] : { ...holder, generation, revoked: origin };
  });
  const carried = revoked.map(({ name }) => name);
  const reported = valid
    .filter(
      ({ name, generation }) =>
        !carried.includes(name) && highestGeneration(claimed, name) >= generation,
    )
    .map(({ name }) => name);
  return { revoked, summary: { carried, reported, isComplete: lists.length > 0 } };
}

function highestGeneration(revocations: readonly Revocation[], name: string): number {
  return revocations.reduce(
    (max, each) => (each.name === name ? Math.max(max, each.generation) : max),
    -1,
  );
}
