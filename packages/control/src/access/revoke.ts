import type { AccessRegistry } from '@muster/core/interfaces/access';
import { isMachineRole } from '@muster/core/model/access';
import type { Identity } from '@muster/core/model/access';
import type { Origin } from '@muster/core/model/unit';
import { ConflictError } from '@muster/core/runtime/errors';
import { etcdUserOf } from '@muster/trust/names';
import type { ClusterAuthServices, RevocationCause } from '../common/cluster-access.ts';
import { retryOnConflict } from '../common/retry.ts';

/**
 * Revokes all certificates of a name, and the tokens with which it could get new ones. After a
 * failure, the same call does what is left.
 * @returns null if nobody has had a certificate with this name
 */
export async function revokeCertificates(
  access: Pick<ClusterAuthServices, 'registry' | 'hooks'>,
  name: string,
  { origin, why }: { readonly origin: Origin; readonly why: RevocationCause },
): Promise<Identity | null> {
  const { registry } = access;
  const holder = await updateIdentityRecord(registry, name, async (before) => {
    for (const token of await registry.tokens()) {
      if (token.name === name) await registry.deleteToken(token.hash);
    }
    if (before === null) return null;
    return before.revoked === undefined ? { ...before, revoked: origin } : before;
  });
  if (holder !== null) await revokeEtcdAccess(holder, access, why);
  return holder;
}

/** Ends the problem `token-expiring` of a token that was revoked. */
export async function stopReportingToken(registry: AccessRegistry, id: string): Promise<void> {
  for (const { name, token, tokenExpiresAt } of await registry.holders()) {
    if (token !== id || tokenExpiresAt === undefined) continue;
    await updateIdentityRecord(registry, name, async (before) =>
      before?.token === id ? { ...before, tokenExpiresAt: undefined } : before,
    );
  }
}

export async function revokeEtcdAccess(
  holder: Identity,
  { hooks }: Pick<ClusterAuthServices, 'hooks'>,
  why: RevocationCause,
): Promise<void> {
  const { name: id, role, address } = holder;
  if (!isMachineRole(role)) return;
  await hooks?.revoke({ id, role, address, etcdUser: etcdUserOf(holder) }, why);
}

/** This is high because many programs may log in under one name at once, and one wins a round. */
const maxAttempts = 20;

/**
 * Updates an identity's record, and retries after a conflict.
 * @param change - returns its argument if there is nothing to write
 */
export async function updateIdentityRecord<Result extends Identity | null>(
  registry: AccessRegistry,
  name: string,
  change: (before: Identity | null) => Promise<Result>,
): Promise<Result> {
  const result = await retryOnConflict(async () => {
    const before = await registry.holder(name);
    const after = await change(before);
    const isDone = after === null || after === before || (await registry.writeHolder(after));
    return isDone ? { after } : null;
  }, maxAttempts);
  if (result !== null) return result.after;
  throw new ConflictError(`the certificates of ${name} are being changed by others, try again`);
}
