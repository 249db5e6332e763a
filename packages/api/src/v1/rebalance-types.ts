import type * as cluster from '../schemas/cluster-answers.ts';
import type { rebalanceRequest } from '../schemas/requests.ts';
import type { Body } from '../schemas/schema.ts';

/** The types of the bodies of /v1/rebalance, made from their schemas. */

export type RebalanceRequest = Body<typeof rebalanceRequest>;
export type RebalanceBody = Body<typeof cluster.rebalanceAnswer>;
export type RebalanceStandingBody = Body<typeof cluster.rebalanceStatusAnswer>;
export type RebalanceBegunBody = Body<typeof cluster.rebalanceBegunAnswer>;
export type RebalanceStoppedBody = Body<typeof cluster.rebalanceStoppedAnswer>;
export type RebalancePlanBody = Body<typeof cluster.rebalancePlanAnswer>;
