export { createExplainer } from './explain/explainer.ts';
export type { Plan } from './placement/plan.ts';
export { Planner } from './planner/planner.ts';
export { Scheduler } from './leader/scheduler.ts';
export type { SchedulerGauges } from './leader/plan-counts.ts';
export type { SchedulerObserver, SchedulerOptions } from './leader/scheduler-options.ts';
