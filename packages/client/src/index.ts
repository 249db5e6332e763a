export { ApiError, isTooOld, nullFor } from './api-error.ts';
export { createApiClient } from './client.ts';
export type { ApiClient, JournalOptions } from './client.ts';
export { BadEndpointError, unreachable, UnreachableError } from './endpoint.ts';
export type { ClientTls, Endpoint, Target } from './endpoint.ts';
export {
  greetServer,
  joinCluster,
  renewCertificate,
  urlOfAddress,
  WrongClusterError,
} from './join-cluster.ts';
export { maxPackedManifestBytes, packManifest, unpackManifest } from './tree-bodies.ts';
export type { EventsQuery } from './read-events.ts';
export { resumeEvents } from './resume-events.ts';
export { openRemoteRun } from './remote-run.ts';
export type { RemoteResult, RemoteRun } from './remote-run.ts';
export { RunChannel, runProtocol } from './run-channel.ts';
export { timeAt } from './server-time.ts';
export type { Dialer } from './stream-agent.ts';
export type { ApiClientOptions } from './transport.ts';
export { exchange } from './exchange.ts';
export type { Answer } from './exchange.ts';
