import { membershipPath } from '../config/membership.ts';
import type { Membership } from '../config/membership.ts';
import { writeFileAtomically } from './atomic-file.ts';

export async function writeMembership(state: string, membership: Membership): Promise<void> {
  const text = `${JSON.stringify(membership, null, 2)}\n`;
  await writeFileAtomically(membershipPath(state), text, 0o600);
}
