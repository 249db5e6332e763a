/**
 * The result of a call to etcd, systemd or another daemon. `refused` is an error response.
 * `unanswered` means that no response came, so the call may or may not have had an effect.
 */
export type RemoteCallOutcome = 'ok' | 'refused' | 'unanswered';

/**
 * Counts and times calls for metrics. Call the observer when a call begins, and the returned
 * function once when the call has ended. Neither may throw.
 */
export type CallMetricsObserver = (operation: string) => (result: RemoteCallOutcome) => void;

/** The duration and the result of one pass of a `ReconcileLoop`, for metrics. */
export interface ReconcilePassMetrics {
  /** How long the pass took, without the pause after it. */
  readonly ms: number;
  readonly isFailed: boolean;
}
