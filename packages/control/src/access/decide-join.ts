import { isIP } from 'node:net';
import type { Identity, JoinToken } from '@muster/core/model/access';
import type { Machine } from '@muster/core/model/machine';
import { ConflictError, InvalidInputError } from '@muster/core/runtime/errors';
import { isLongLivedToken } from '@muster/core/status/token-expiry';
import type { JoinRequest } from '@muster/protocol/bodies';
import type { RequesterAndTime } from '@muster/trust/certificates';
import { assertOneRolePerName, roleAndProjectOf, shortTokenId } from '@muster/trust/tokens';
import { certificateLifeMs } from '@muster/trust/validity';
import { RequestError } from '../common/errors.ts';

export const maxClockSkewMs = 5 * 60_000;

/**
 * Validates a join request, and returns the name for its certificate.
 * @throws {InvalidInputError | RequestError} if it does not match the token, or the clocks differ
 */
export function validateJoinRequest(token: JoinToken, request: JoinRequest, now: number): string {
  const { machine, time } = request;
  if (token.name !== null) {
    if (machine === undefined) return token.name;
    throw new InvalidInputError(`this token is for ${token.role}s: use it with "musterctl login"`);
  }
  if (machine === undefined) {
    throw new InvalidInputError(`this token is for ${token.role}s: use it with "musterctl join"`);
  }
  const address = machine.address ?? '';
  if (token.role === 'server' && (isIP(address) === 0 || address.includes('%'))) {
    throw new InvalidInputError('a server needs an IP address: name it with --address');
  }
  if (Math.abs(time - now) > maxClockSkewMs) {
    const [own, server] = [time, now].map((ms) => new Date(ms).toISOString());
    const message = `the clocks differ by more than 5 minutes: it is ${own} on ${machine.hostname} and ${server} on the server; set them right`;
    throw new RequestError('clock-skew', message);
  }
  return machine.id;
}

interface JoinFacts {
  readonly name: string;
  readonly token: JoinToken;
  readonly machine: JoinRequest['machine'];
  readonly keyHash: string;
  readonly before: Identity | null;
  /** The machine that is currently present with this id, if any. */
  readonly present: Machine | null;
  readonly origin: RequesterAndTime;
}

/**
 * Returns the identity record to store for a join.
 * @throws {ConflictError | RequestError}
 */
export function decideJoinIdentity(facts: JoinFacts): Identity {
  const { name, token, machine, keyHash, before, origin } = facts;
  const { role } = token;
  // A person may log in from several computers. A machine has one key.
  const isSame =
    before?.role === role &&
    before.project === token.project &&
    before.logs === token.logs &&
    before.revoked === undefined &&
    before.hasOldKeys !== true &&
    (machine === undefined || before.keyHash === keyHash);
  if (machine === undefined) assertOneRolePerName(before, token, origin.at);
  else if (!isSame) assertIdIsFree(facts);
  return {
    name,
    ...roleAndProjectOf(token),
    generation: isSame ? before.generation : nextGeneration(facts),
    keyHash,
    hostname: machine?.hostname ?? null,
    address: role === 'server' ? (machine?.address ?? null) : null,
    expiresAt: origin.at + certificateLifeMs,
    origin,
    token: shortTokenId(token.hash),
    ...(isLongLivedToken(token) && { tokenExpiresAt: token.expiresAt }),
    modRevision: before?.modRevision ?? 0,
  };
}

/**
 * A restore forgets generations, and reusing one would make revoked certificates valid again. So a
 * person's generation is at least the time in seconds, cut to fit into a serial number.
 */
function nextGeneration({ before, machine, origin }: JoinFacts): number {
  const least = machine === undefined ? Math.floor(origin.at / 1000) % 2 ** 32 : 0;
  return Math.max((before?.generation ?? 0) + 1, least);
}

function assertIdIsFree({ name, token, before, present }: JoinFacts): void {
  if (before?.revoked !== undefined) return;
  // A present machine without a record is migrating from a cluster that was set up by hand.
  const mayTakeOver = token.role === 'server' && (before === null || present?.awaySince !== null);
  if (present !== null && !mayTakeOver) {
    const message = `${present.hostname} is present with the machine-id ${name}; if this machine is a copy of it, give it a new /etc/machine-id`;
    throw new RequestError('machine-present', message);
  }
  if (before?.role === 'server' && token.role === 'worker') {
    throw new ConflictError(
      `the machine-id ${name} is that of a server; use a server's token, or run "musterctl machine forget ${name}" first`,
    );
  }
  // The existing worker may only be rebooting, and a newcomer would inherit its units and metadata.
  if (before !== null && before.hasOldKeys !== true && token.role === 'worker') {
    throw new ConflictError(
      `${before.hostname} has joined with the machine-id ${name} and another key; if this machine replaces it, run "musterctl machine forget ${name}" on a server first`,
    );
  }
}
