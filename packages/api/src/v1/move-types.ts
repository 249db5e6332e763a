import type * as moves from '../schemas/move-answers.ts';
import type { drainRequest, moveRequest } from '../schemas/requests.ts';
import type { Body } from '../schemas/schema.ts';

/** The types of the bodies about moves and drains, made from their schemas. */

export type DrainRequest = Body<typeof drainRequest>;
export type DrainBody = Body<typeof moves.drainAnswer>;
export type DrainBegunBody = Body<typeof moves.drainBegunAnswer>;
export type MoveRequest = Body<typeof moveRequest>;
export type MovesBody = Body<typeof moves.movesAnswer>;
export type MoveBegunBody = Body<typeof moves.moveBegunAnswer>;
