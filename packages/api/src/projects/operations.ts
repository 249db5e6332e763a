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
      'All projects, and how far their rollouts are.',
      projects.projectsResponse,
    ),
  },
  '/v1/projects/{project}': {
    GET: snapshotGetOperation(
      'The rollout of the present revision, unit by unit.',
      projects.rolloutResponse,
      ['not-found'],
    ),
  },
  '/v1/projects/{project}/plan': {
    POST: {
      isReadOnly: true,
      deployers: 'revision',
      summary: 'What an apply would do. Nothing is written.',
      body: projects.projectApplyRequest,
      responses: { 200: projects.projectPlanResponse },
      errors: planErrors,
    },
  },
  '/v1/projects/{project}/revisions': {
    GET: snapshotGetOperation('The stored revisions.', projects.projectRevisionsResponse, [
      'not-found',
    ]),
    POST: {
      deployers: 'revision',
      summary: 'Applies: stores a revision that the leader rolls out (202), if anything differs.',
      body: projects.projectApplyRequest,
      responses: { 200: projects.projectAppliedResponse, 202: projects.projectAppliedResponse },
      errors: [...planErrors, 'conflict', 'older-version', 'restore-held', 'store-full'],
    },
  },
} as const satisfies OperationsByPath;
