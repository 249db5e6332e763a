import type { AccessRegistry } from '@muster/core/interfaces/access';
import { allProjects, isMachineRole } from '@muster/core/model/access';
import type { Authorities, Identity, JoinToken } from '@muster/core/model/access';
import { ConflictError, InvalidInputError } from '@muster/core/runtime/errors';
import { isLongLivedToken, tokenInUseMs } from '@muster/core/status/token-expiry';
import type { NewTokenBody, TokenInfoBody } from '@muster/protocol/bodies';
import type { RequesterAndTime } from './certificates.ts';
import { caFingerprintOf, nodeCrypto, sha256 } from './keys.ts';

const defaultValidMs = 24 * 3600_000;

/** Splits a token. @throws {InvalidInputError} that does not quote the possibly secret text */
export function splitJoinToken(text: string): { fingerprint: string; secret: string } {
  const [, fingerprint, secret] = /^muster1_([\da-f]{64})_([\da-f]{32})$/.exec(text.trim()) ?? [];
  if (fingerprint !== undefined && secret !== undefined) return { fingerprint, secret };
  throw new InvalidInputError(
    'this is not a whole token: it begins with muster1_ and has 105 characters; copy it again',
  );
}

/** Returns the short id that names a token in lists and logs. It does not reveal the secret. */
export function shortTokenId(hash: string): string {
  return hash.slice(0, 12);
}

/** Returns the id of a token from its full text. @throws {InvalidInputError} if it is malformed */
export function idOfToken(text: string): string {
  return shortTokenId(sha256(splitJoinToken(text).secret));
}

export function renderToken(token: JoinToken): TokenInfoBody {
  const { hash, name, expiresAt, origin } = token;
  const id = shortTokenId(hash);
  return { id, ...roleAndProjectOf(token), name, expiresAt, createdBy: origin.by };
}

type Rights = Pick<JoinToken, 'role' | 'project' | 'logs'>;

export function roleAndProjectOf({ role, project, logs }: Rights): Rights {
  return { role, ...(project !== undefined && { project }), ...(logs !== undefined && { logs }) };
}

/** Describes a role for messages, for example as `admin` or `deployer of shop`. */
export function describeRole({ role, project, logs }: Rights): string {
  if (logs !== undefined)
    return `${role} with ${logs === allProjects ? 'all logs' : `logs of ${logs}`}`;
  return project === undefined ? role : `${role} of ${project}`;
}

interface WantedToken extends Rights {
  /** The person or program that will use the token. Null in a token for machines. */
  readonly name: string | null;
  /** How long the token is valid. Defaults to 24 hours. */
  readonly validMs?: number;
  readonly origin: RequesterAndTime;
  /** Expired tokens are not removed, because the time of `origin` may be wrong. */
  readonly keepsExpired?: boolean;
}

/** Stores a new token, and removes those that have expired. */
export async function createToken(
  registry: AccessRegistry,
  wanted: WantedToken,
): Promise<NewTokenBody> {
  const { role, project, name, validMs = defaultValidMs, origin } = wanted;
  if ((role === 'deployer') !== (project !== undefined)) {
    throw new InvalidInputError(
      project === undefined
        ? 'a token for deployers needs a project: name it with --project'
        : `a token for ${role}s takes no project: only deployers are bound to one`,
    );
  }
  if (wanted.logs !== undefined && role !== 'reader')
    throw new InvalidInputError(`a token for ${role}s takes no logs: that option is for readers`);
  if (isMachineRole(role) !== (name === null)) {
    throw new InvalidInputError(
      name === null
        ? `a token for ${role}s needs the name of the person or program that will use it`
        : `a token for ${role}s takes no name: any number of machines can use it`,
    );
  }
  const { api } = await readAuthorities(registry);
  if (name !== null) assertOneRolePerName(await registry.holder(name), wanted, origin.at);
  for (const stored of wanted.keepsExpired ? [] : await registry.tokens()) {
    // An expired token stays while `status` may report it, so that revoking it can end that.
    const keptMs = isLongLivedToken(stored) ? tokenInUseMs : 0;
    if (stored.expiresAt + keptMs <= origin.at) await registry.deleteToken(stored.hash);
  }
  const secret = nodeCrypto().randomBytes(16).toString('hex');
  const token = {
    hash: sha256(secret),
    ...roleAndProjectOf(wanted),
    name,
    expiresAt: origin.at + validMs,
    origin,
  };
  await registry.putToken(token);
  return { ...renderToken(token), token: `muster1_${caFingerprintOf(api.cert)}_${secret}` };
}

/** Refuses a second role for a name, so that the list of certificates shows what it may do. */
export function assertOneRolePerName(
  holder: Identity | null,
  { role, project, logs }: Rights,
  now: number,
): void {
  if (holder === null || holder.revoked !== undefined || holder.expiresAt <= now) return;
  if (holder.role === role && holder.project === project && holder.logs === logs) return;
  throw new ConflictError(
    `${holder.name} has a certificate as ${describeRole(holder)}; take another name, or run "musterctl certificate revoke ${holder.name}" first`,
  );
}

export async function readAuthorities(registry: AccessRegistry): Promise<Authorities> {
  const authorities = await registry.authorities();
  if (authorities !== null) return authorities;
  throw new ConflictError('etcd has no certificate authorities: "musterctl init" creates them');
}
