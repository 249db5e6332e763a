import * as projects from '@muster/protocol/schemas/project-schemas';
import { snapshotGetOperation } from '../v1/openapi.ts';
import type { OperationsByPath } from '../v1/openapi.ts';

const planErrors = [
  'content-missing',
  'not-found',
  'refused',
  'stale-plan',
  'template',
  'unit-file',
  'unit-file-syntax',
] as const;

export const projectOperations = {
  '/v1/projects': {
    GET: snapshotGetOperation(
      'Lists the projects and the state of their rollouts.',
      projects.projectsResponse,
    ),
  },
  '/v1/projects/{project}': {
    GET: snapshotGetOperation(
      'Returns the rollout of the current revision, unit by unit.',
      projects.rolloutResponse,
      ['not-found'],
    ),
  },
  '/v1/projects/{project}/plan': {
    POST: {
      isReadOnly: true,
      deployers: 'revision',
      summary: 'Returns what an apply would do. Nothing is written.',
      body: projects.projectApplyRequest,
      responses: { 200: projects.projectPlanResponse },
      errors: planErrors,
    },
  },
  '/v1/projects/{project}/revisions': {
    GET: snapshotGetOperation(
      'Lists the stored revisions of a project.',
      projects.projectRevisionsResponse,
      ['not-found'],
    ),
    POST: {
      deployers: 'revision',
      summary:
        'Applies a new revision, which the leader rolls out (202). 200 means that nothing differs.',
      body: projects.projectApplyRequest,
      responses: { 200: projects.projectAppliedResponse, 202: projects.projectAppliedResponse },
      errors: [
        ...planErrors,
        'conflict',
        'files-few-copies',
        'files-no-space',
        'machine-unreachable',
        'no-keeper',
        'older-version',
        'restore-held',
        'store-full',
        'tree-missing',
      ],
    },
  },
} as const satisfies OperationsByPath;
