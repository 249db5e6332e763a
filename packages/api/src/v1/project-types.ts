import type * as projects from '../schemas/project-schemas.ts';
import type { Body } from '../schemas/schema.ts';

/** The types of the bodies about projects, made from their schemas. */

export type ProjectRequest = Body<typeof projects.projectRequest>;
export type ProjectPlanBody = Body<typeof projects.projectPlanAnswer>;
export type UnitChangeBody = ProjectPlanBody['changes'][number];
export type AppliedBody = Body<typeof projects.appliedAnswer>;
export type ProjectsBody = Body<typeof projects.projectsAnswer>;
export type RolloutBody = Body<typeof projects.rolloutAnswer>;
export type RevisionsBody = Body<typeof projects.revisionsAnswer>;
