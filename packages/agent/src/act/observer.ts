import type { ProbeResult } from '@muster/core/interfaces/prober';
import type { Probe } from '@muster/core/model/check-state';
import type { ReconcilePassMetrics } from '@muster/core/runtime/call-observer';
import type { JobType } from '../decide/unit-task.ts';

/** Counts what the agent does, for metrics. Must not throw. */
export interface AgentObserver {
  readonly passed: (pass: ReconcilePassMetrics) => void;
  /** Called after each task. `job` is `none` if the task only changed files and checkpoints. */
  readonly taskEnded: (job: JobType | 'none', result: 'done' | 'failed') => void;
  readonly probed: (type: Probe['type'], result: ProbeResult['type']) => void;
}
