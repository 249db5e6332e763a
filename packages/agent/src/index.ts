export { Agent } from './agent.ts';
export type { AgentObserver } from './act/observer.ts';
export type { AgentOptions } from './agent.ts';
export { AssignmentCache } from './outages/assignment-cache.ts';
export { untilUnitsEnded } from './outages/machine-shutdown.ts';
export type { ShutdownEnd } from './outages/machine-shutdown.ts';
export { OfflineStart, offlineStartBarrier } from './outages/offline-start.ts';
