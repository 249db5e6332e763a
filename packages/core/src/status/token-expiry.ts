import type { JoinToken } from '../model/access.ts';

const dayMs = 86_400_000;

export const tokenWarningMs = 14 * dayMs;

/** A token counts as in use, and so can be reported, for this long after a login. */
export const tokenInUseMs = 30 * dayMs;

/** Whether a token was made for long enough to be reported before its end, unlike one for a login. */
export function isLongLivedToken({ expiresAt, origin }: JoinToken): boolean {
  return expiresAt - (origin.at ?? 0) > tokenWarningMs;
}
