import * as projects from '@muster/protocol/schemas/project-schemas';
import { snapshotOperation } from '../v1/openapi.ts';
import type { Operations } from '../v1/openapi.ts';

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
    GET: snapshotOperation(
      'All projects, and how far their rollouts are.',
      projects.projectsResponse,
    ),
  },
  '/v1/projects/{project}': {
    GET: snapshotOperation(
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
      body: projects.projectRequest,
      responses: { 200: projects.projectPlanResponse },
      errors: planErrors,
    },
  },
  '/v1/projects/{project}/revisions': {
    GET: snapshotOperation('The stored revisions.', projects.revisionsResponse, ['not-found']),
    POST: {
      deployers: 'revision',
      summary: 'Applies: stores a revision that the leader rolls out (202), if anything differs.',
      body: projects.projectRequest,
      responses: { 200: projects.projectAppliedResponse, 202: projects.projectAppliedResponse },
      errors: [...planErrors, 'conflict', 'older-version', 'restore-held', 'store-full'],
    },
  },
} as const satisfies Operations;
