import type {
  AppliedBody,
  ProjectPlanBody,
  ProjectRequest,
  ProjectsBody,
  RevisionsBody,
  RolloutBody,
} from '@muster/protocol';
import type { MaintenanceTransport } from './maintenance-client.ts';

/** The part of `ApiClient` that applies directories of unit files. */
export interface ProjectClient {
  /** Returns what an apply would do. Nothing is written. */
  planProject(project: string, request: ProjectRequest): Promise<ProjectPlanBody>;
  /** Stores a new revision, unless there is nothing to do. Does not wait for its rollout. */
  applyProject(project: string, request: ProjectRequest): Promise<AppliedBody>;
  projects(): Promise<ProjectsBody>;
  /** @param afterRevision - the answer is at least as new as this revision of etcd */
  rollout(project: string, afterRevision?: number): Promise<RolloutBody>;
  /** Long poll: resolves when the cluster has changed since `revision`, or after about 20 s. */
  rolloutAfter(project: string, revision: number, signal?: AbortSignal): Promise<RolloutBody>;
  revisions(project: string): Promise<RevisionsBody>;
}

export function projectClient({ json, longPoll }: MaintenanceTransport): ProjectClient {
  const path = (project: string): string => `/v1/projects/${encodeURIComponent(project)}`;
  return {
    planProject: (project, request) => json('POST', `${path(project)}/plan`, request),
    applyProject: (project, request) => json('POST', `${path(project)}/revisions`, request),
    projects: () => json('GET', '/v1/projects'),
    rollout: (project, afterRevision = 0) =>
      json('GET', `${path(project)}?afterRevision=${afterRevision}`),
    rolloutAfter: (project, revision, signal) => longPoll(path(project), revision, signal),
    revisions: (project) => json('GET', `${path(project)}/revisions`),
  };
}
