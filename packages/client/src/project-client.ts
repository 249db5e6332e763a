import type {
  ProjectAppliedBody,
  FailedChangesBody,
  ProjectLimitsBody,
  LimitsRequest,
  LimitsWrittenBody,
  ProjectPlanBody,
  ProjectApplyRequest,
  ProjectsBody,
  RolloutRetryBody,
  ProjectRevisionsBody,
  RolloutBody,
} from '@muster/protocol';
import { unitPath } from './calls.ts';
import type { RequestFunctions } from './calls.ts';
import type { unitFilePoster } from './older-daemon.ts';

/** The part of `ApiClient` that applies directories of unit files. */
export function projectClient(
  { get, json, longPoll }: RequestFunctions,
  postUnits: ReturnType<typeof unitFilePoster>,
) {
  const path = (project: string): string => `/v1/projects/${encodeURIComponent(project)}`;
  return {
    /** Returns what an apply would do. Nothing is written. */
    planProject: (project: string, request: ProjectApplyRequest) =>
      json<ProjectPlanBody>('POST', `${path(project)}/plan`, request),
    /** Stores a new revision, unless there is nothing to do. Does not wait for its rollout. */
    applyProject: (project: string, request: ProjectApplyRequest) =>
      postUnits<ProjectAppliedBody>(`${path(project)}/revisions`, request),
    projects: () => get<ProjectsBody>('/v1/projects'),
    /** @param afterRevision - the response is at least as new as this revision of etcd */
    rollout: (project: string, afterRevision = 0) =>
      get<RolloutBody>(`${path(project)}?afterRevision=${afterRevision}`),
    /** Long-polls the rollout of a project, like `statesAfter`. */
    rolloutAfter: (project: string, revision: number, signal?: AbortSignal) =>
      longPoll<RolloutBody>(path(project), revision, signal),
    limits: () => get<ProjectLimitsBody>('/v1/limits'),
    setLimits: (project: string, request: LimitsRequest) =>
      json<LimitsWrittenBody>('PATCH', `/v1/limits/${encodeURIComponent(project)}`, request),
    removeLimits: (project: string) =>
      json<LimitsWrittenBody>('DELETE', `/v1/limits/${encodeURIComponent(project)}`),
    failedChanges: () => get<FailedChangesBody>('/v1/failed-changes'),
    /** Retries the failed changes of a project's rollout. Does not wait for the result. */
    retryProject: (project: string) => json<RolloutRetryBody>('POST', `${path(project)}/retry`),
    /** Like `retryProject`, for the rolling update of a unit or template. */
    retryUnit: (name: string) => json<RolloutRetryBody>('POST', unitPath(name, '/retry')),
    revisions: (project: string) => get<ProjectRevisionsBody>(`${path(project)}/revisions`),
  };
}
