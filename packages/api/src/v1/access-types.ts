import type * as schemas from '../schemas/access-schemas.ts';
import type { Body } from '../schemas/schema.ts';

/** A machine that asks to join. */
export type Applicant = Body<typeof schemas.applicant>;
export type JoinRequest = Body<typeof schemas.joinRequest>;
export type Credentials = Body<typeof schemas.credentialsAnswer>;
export type TokenRequest = Body<typeof schemas.tokenRequest>;
export type TokenBody = Body<typeof schemas.tokenAnswer>;
export type NewTokenBody = Body<typeof schemas.newTokenAnswer>;
export type HolderBody = Body<typeof schemas.holderAnswer>;
